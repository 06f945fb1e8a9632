// What `check cluster` concludes from a survey and a comparison, and how it prints that.
import { hexId } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { type GoJson, goJson } from "../../../output/go-json.ts";
import { escaped, type Report } from "../../diagnostics/report.ts";
import type { Comparison } from "./compare-hashes.ts";
import {
  backupWarningsOf,
  brokenLinksOf,
  certificateWarningsOf,
  isJoiner,
  nameOf,
  reportedProblemsOf,
} from "./self-checks.ts";
import type { Finding, Survey } from "./survey.ts";

export interface Verdict {
  readonly survey: Survey;
  readonly comparison: Comparison;
  /** The cluster is sound if there is none. */
  readonly problems: readonly string[];
}

const BLOCKS_JOINERS = "It may block joiners until it is promoted or removed";

/** All that makes a cluster unsound, apart from its hashes. */
export function problemsOf({ findings, problems }: Survey): string[] {
  const ofVoters = votersOf(findings).flatMap((one) => (one.problem ? [problemLine(one)] : []));
  const errors = findings.flatMap(({ status }) => status?.errors ?? []);
  const alarms = errors.flatMap((error) => {
    const [, id = "0", type] = /(?:memberID:\s*(\d+)\s+)?alarm:\s*(\w+)/.exec(error) ?? [];
    const raiser = findings.find(({ member }) => member.ID === BigInt(id));
    const name = raiser === undefined ? `member ${hexId(BigInt(id))}` : nameOf(raiser);
    return type === undefined ? [] : [`the alarm ${type} is raised for ${name}`];
  });
  return [...problems, ...ofVoters, ...reportedProblemsOf(findings), ...new Set(alarms)];
}

/** Adds the problem of too few voters, if there is that. */
export function requireVoters(survey: Survey, votersMin: number): Survey {
  const voters = votersOf(survey.findings).length;
  if (voters >= votersMin) return survey;
  const problem = `--voters asks for ${votersMin} voters, and the cluster has ${voters}`;
  return { ...survey, problems: [...survey.problems, problem] };
}

export function judge(survey: Survey, comparison: Comparison): Verdict {
  const problems = problemsOf(survey);
  if (comparison.result === "differ") {
    const advice = "see docs/operations/recovery.md#a-member-that-diverges";
    problems.push(`the voters' data differ at revision ${comparison.revision}; ${advice}`);
  }
  const isSole = votersOf(survey.findings).length === 1;
  if (comparison.result === "not compared" && problems.length === 0 && !isSole) {
    problems.push(`the voters are not shown to agree: ${comparison.reason}`);
  }
  return { survey, comparison, problems };
}

export function votersOf(findings: readonly Finding[]): Finding[] {
  return findings.filter(({ member }) => !member.isLearner);
}

export function printVerdict(report: Report, { survey, comparison, problems }: Verdict): void {
  const { findings, clusterId } = survey;
  const voters = votersOf(findings).length;
  const caughtUp = votersOf(findings).filter(({ state }) => state === "ok").length;
  const quorum = Math.floor(voters / 2) + 1;
  const isFragile = comparison.result === "differ" || brokenLinksOf(findings).length > 0;
  const mayFail = isFragile ? 0 : Math.max(0, caughtUp - quorum);
  const members = findings.map((finding) => factsOf(finding, { survey, comparison }));
  const warnings = findings
    .filter((one) => one.member.isLearner && one.problem !== undefined && !isJoiner(one, findings))
    .map((one) => `${problemLine(one)}. ${BLOCKS_JOINERS}`)
    .concat(certificateWarningsOf(findings, nodeClock.wallMs()), backupWarningsOf(findings));
  if (report.isJson) {
    const json: GoJson = {
      cluster_id: report.id(clusterId),
      sound: problems.length === 0,
      members: members.map((facts) => ({ ...facts, id: report.id(facts.id) })),
      voters,
      caught_up: caughtUp,
      may_fail: mayFail,
      hashes: { ...comparison, hashes: undefined },
      problems,
      warnings,
    };
    report.line(goJson(json));
    return;
  }
  const rows = members.map(({ name, id, role, state, lag, hash, engine, version }) => {
    const shown = engine ?? (version && `unnamed (etcd ${version})`);
    const cells = [name, hexId(id), role, state, lag, hash, shown];
    return cells.map((cell) => escaped(`${cell ?? ""}`) || "-");
  });
  report.columns({ head: ["name", "id", "role", "state", "lag", "hash", "engine"], rows });
  report.line();
  report.line(`Voters that have caught up: ${caughtUp} of ${voters}. The quorum is ${quorum}.`);
  report.line(`Voters that may fail: ${mayFail}.`);
  report.line(
    comparison.result === "not compared"
      ? `The hashes were not compared: ${escaped(comparison.reason)}.`
      : `The hashes of ${caughtUp} voters ${comparison.result} at revision ${comparison.revision}.`,
  );
  for (const warning of warnings) report.line(`Warning: ${escaped(warning)}.`);
  for (const problem of problems) report.line(`Problem: ${escaped(problem)}.`);
  if (problems.length === 0) report.line("The cluster is sound.");
}

function factsOf(finding: Finding, { survey, comparison }: Omit<Verdict, "problems">) {
  const { member, state, link, status, engine } = finding;
  const committed = Math.max(...survey.findings.map((one) => one.status?.raftIndex ?? 0));
  const voterRole = status?.leader === member.ID ? "leader" : "follower";
  return {
    name: member.name,
    id: member.ID,
    role: member.isLearner ? "learner" : status?.leader ? voterRole : "voter",
    state,
    endpoint: link?.endpoint,
    version: status?.version,
    engine: engine && [engine.name, engine.settings].filter(Boolean).join("?"),
    /** Committed entries that the member has yet to apply. */
    lag: status && Math.max(0, committed - status.raftAppliedIndex),
    hash: "hashes" in comparison ? comparison.hashes.get(member.ID) : undefined,
  };
}

function problemLine(finding: Finding): string {
  const role = finding.member.isLearner ? "learner" : "voter";
  return `the ${role} ${nameOf(finding)} ${finding.problem}`;
}
