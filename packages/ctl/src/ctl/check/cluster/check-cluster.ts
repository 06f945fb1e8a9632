import { goDuration, pause } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { badArguments, CtlError } from "../../../cli/ctl-error.ts";
import { flag } from "../../../cli/flags.ts";
import { type CtlContext, ctlVerb } from "../../context.ts";
import { escaped, Report } from "../../diagnostics/report.ts";
import { longWait } from "../../long-wait.ts";
import { compareHashes } from "./compare-hashes.ts";
import { Surveyor } from "./survey.ts";
import {
  judge,
  printVerdict,
  problemsOf,
  requireVoters,
  type Verdict,
  votersOf,
} from "./verdict.ts";

/** Between two checks of --wait. */
const PAUSE_MS = 500;

export const checkCluster = ctlVerb({
  name: "cluster",
  usage: "cluster [--wait DURATION] [--voters N]",
  summary: "Checks that all voters are up, have caught up, and have the same data",
  description:
    "Shows each member's role, engine and lag, and compares the voters' hashes at one revision.\n" +
    "The exit status is 0 only if all voters are up, reach each other, have caught up and agree,\n" +
    "no member is still joining or has met another cluster, and no alarm is raised. Needs the\n" +
    "root role if authentication is on.",
  flags: {
    wait: flag.duration("check again until the cluster is sound, for up to this long", 0),
    voters: flag.uint("fail if the cluster has fewer voters than this"),
  },
  argsUsed: 0,
  async run(context, { flags }) {
    const report = new Report(context);
    if (flags.wait < 0) throw badArguments(`--wait is ${goDuration(flags.wait)}: give 0s or more`);
    const deadlineMs = nodeClock.nowMs() + flags.wait;
    const mayWait = () => nodeClock.nowMs() < deadlineMs;
    let verdict = await check(context, flags.voters, mayWait);
    while (verdict === undefined) {
      await pause(nodeClock, PAUSE_MS);
      verdict = await check(context, flags.voters, mayWait);
    }
    printVerdict(report, verdict);
    if (verdict.problems.length > 0) throw new CtlError("error", "the cluster failed the check");
  },
});

/** @returns undefined if the check should be repeated */
async function check(
  context: CtlContext,
  votersMin: number,
  mayWait: () => boolean,
): Promise<Verdict | undefined> {
  const { timeoutMs } = context;
  using surveyor = new Surveyor(await context.clientOptions(), timeoutMs);
  const found = await surveyor.survey();
  const survey = typeof found === "string" ? found : requireVoters(found, votersMin);
  // A hash reads the whole store, so none is taken while another check is sure to follow.
  if ((typeof survey === "string" || problemsOf(survey).length > 0) && mayWait()) return;
  if (typeof survey === "string") throw new CtlError("error", escaped(survey));
  const voters = votersOf(survey.findings).filter(({ state }) => state === "ok");
  const storeBytes = Math.max(0, ...voters.map(({ status }) => status!.dbSize));
  const links = voters.map(({ link }) => link!);
  const comparison = await longWait(context.io, compareHashes(links, { timeoutMs, storeBytes }));
  const verdict = judge(survey, comparison);
  // A difference is final: a later compaction could hide it.
  const isFinal = verdict.problems.length === 0 || verdict.comparison.result === "differ";
  return isFinal || !mayWait() ? verdict : undefined;
}
