// What `check cluster` concludes from the members' own reports. etcd gives none.
import { restoreText } from "@kvorum/backup/restore-text";
import { hexId } from "@kvorum/base";
import type { Finding } from "./survey.ts";

/** Ends the name of a learner that stays one, from its admission until it has served. */
const STAYS_LEARNER = " (learner)";

/**
 * Whether a member is a learner that will promote itself. Such a one has a name, and no client URL
 * until it votes. The member list shows an embedded learner in the same way.
 */
export function isJoiner({ member }: Finding, findings: readonly Finding[]): boolean {
  const { ID, name, isLearner, clientURLs } = member;
  if (!isLearner || name === "" || name.endsWith(STAYS_LEARNER) || clientURLs.length > 0)
    return false;
  return !findings.some(({ selfCheck }) => selfCheck?.embeddedLearnerIds.includes(ID));
}

/** The voters that run, and that another voter can't reach. One more failure may end the quorum. */
export function brokenLinksOf(findings: readonly Finding[]): string[] {
  const running = findings.filter(({ member, status }) => !member.isLearner && status);
  return running.flatMap((from) =>
    (from.selfCheck?.unreachableVoters ?? []).flatMap(({ id, reason }) => {
      const to = running.find(({ member }) => member.ID === id);
      return to ? `the voter ${nameOf(from)} can't reach the voter ${nameOf(to)}: ${reason}` : [];
    }),
  );
}

export function reportedProblemsOf(findings: readonly Finding[]): string[] {
  const joiners = findings
    .filter((finding) => isJoiner(finding, findings))
    .map(
      (joiner) =>
        `the joiner ${nameOf(joiner)} does not vote yet; wait for it, start it, or remove it`,
    );
  const emptyUrls = new Set(findings.flatMap(({ selfCheck }) => selfCheck?.emptyUrls ?? []));
  return [
    ...joiners,
    ...[...emptyUrls].map((url) => `an empty member waits to join at ${url}; its log says why`),
    ...findings.flatMap(moveOf),
    ...brokenLinksOf(findings),
    ...findings.flatMap(strangersOf),
    ...ownerProblemsOf(findings, { isFenced: true }),
  ];
}

/** A cluster that doesn't own its archive still backs up, and a restored one serves as any other. */
export function backupWarningsOf(findings: readonly Finding[]): string[] {
  const [restore] = findings.flatMap(({ selfCheck }) => selfCheck?.backup?.restore ?? []);
  return [
    ...ownerProblemsOf(findings, { isFenced: false }),
    ...(restore ? [`this cluster began from its backup: ${restoreText(restore)}`] : []),
  ];
}

function ownerProblemsOf(findings: readonly Finding[], wanted: { isFenced: boolean }): string[] {
  const reports = findings.flatMap(({ selfCheck }) => selfCheck?.backup ?? []);
  const report = reports.find((each) => each.ownerProblem && each.isFenced === wanted.isFenced);
  return report ? [report.ownerProblem] : [];
}

export function certificateWarningsOf(findings: readonly Finding[], nowMs: number): string[] {
  return findings.flatMap((finding) =>
    (finding.selfCheck?.certificates ?? [])
      .filter(({ isExpiring }) => isExpiring)
      .map(({ flag, path, subject, notAfterMs }) => {
        const end = `${notAfterMs < nowMs ? "expired" : "expires"} at ${new Date(notAfterMs).toISOString()}`;
        return `the certificate "${subject}" of ${nameOf(finding)} ${end}; replace it in ${path} (--${flag})`;
      }),
  );
}

export function nameOf({ member }: Finding): string {
  return member.name || hexId(member.ID);
}

function moveOf(finding: Finding): string[] {
  const { member, selfCheck } = finding;
  if (!selfCheck?.movedToUrls.length) return [];
  const update = `kvorumctl member update ${hexId(member.ID)} --peer-urls ${selfCheck.movedToUrls.join()}`;
  const problem = `${nameOf(finding)} can't be reached at its recorded peer URL ${member.peerURLs.join()}`;
  return [`${problem}; if it has moved, run "${update}"`];
}

function strangersOf(finding: Finding): string[] {
  return (finding.selfCheck?.strangers ?? []).map(({ clusterId, url, hasCalled }) => {
    const stranger = `a member of another cluster, ${hexId(clusterId)},`;
    const sighting = hasCalled
      ? `was called by ${stranger} from ${url || "an unknown URL"}`
      : `found ${stranger} at ${url} of its --join`;
    const advice = "see docs/operations/cluster.md#two-clusters";
    return `within the last minute, ${nameOf(finding)} ${sighting}; ${advice}`;
  });
}
