import { pause } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { badArguments, CtlError } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import type { Io } from "../../cli/io.ts";
import { ctlVerb } from "../context.ts";
import { Report } from "./report.ts";
import { type MemberTraffic, TrafficPoller } from "./top-members.ts";
import { printTop, problemOf, topJson } from "./top-output.ts";
import { sumTraffic } from "./top-sum.ts";

/** Each member is asked for this many rows, so that the sums miss little. It is the server's limit. */
const ROWS_MAX = 1_000;
const INTERVAL_MS_MIN = 100;
const CLEAR_SCREEN = "\x1b[H\x1b[2J";

export const top = ctlVerb({
  name: "top",
  needsFullName: true,
  usage: "top [flags]",
  summary: "Shows the cluster's load in the last minute, by client, method and key prefix",
  description:
    "Asks all members, and refreshes until Ctrl-C. Needs the root role if authentication is on.\n" +
    "With --once the exit status is 1 if a member did not respond.",
  flags: {
    once: flag.bool("print one report and exit"),
    interval: flag.duration("interval between reports", 2_000),
    limit: flag.uint("rows in each list", 10),
  },
  async run(context, { args, flags }) {
    const report = new Report(context);
    if (args.length > 0) throw badArguments("top command takes no arguments");
    if (flags.limit < 1 || flags.limit > ROWS_MAX) {
      throw badArguments(`--limit is ${flags.limit}, but must be from 1 to ${ROWS_MAX}`);
    }
    if (flags.interval < INTERVAL_MS_MIN) {
      throw badArguments(
        `--interval is ${flags.interval}ms, but must be at least ${INTERVAL_MS_MIN}ms`,
      );
    }
    using poller = new TrafficPoller(await context.clientOptions(), {
      limit: ROWS_MAX,
      timeoutMs: context.timeoutMs,
      signal: flags.once ? undefined : context.io.interrupted,
    });
    await refresh(poller, { io: context.io, report }, flags);
  },
});

async function refresh(
  poller: TrafficPoller,
  { io, report }: { readonly io: Io; readonly report: Report },
  flags: { readonly once: boolean; readonly interval: number; readonly limit: number },
): Promise<void> {
  for (let isFirst = true; ; isFirst = false) {
    const members = await poller.poll();
    if (!flags.once && io.interrupted.aborted) return;
    // Later on, an outage is something to watch.
    if (isFirst && members.every(({ state }) => state !== "ok")) throw noReport(members);
    const sum = sumTraffic(members, flags.limit);
    if (report.isJson) io.stdout.write(topJson(sum, members));
    else {
      if (io.stdout.isTerminal && !flags.once) io.stdout.write(CLEAR_SCREEN);
      else if (!isFirst) report.line();
      printTop(report, sum, members);
    }
    if (flags.once) return checkResponded(members);
    await pause(nodeClock, flags.interval, io.interrupted);
    if (io.interrupted.aborted) return;
  }
}

function noReport(members: readonly MemberTraffic[]): CtlError {
  const problems = members.map((member) => `\n  ${problemOf(member)}`);
  return new CtlError("error", `no member reported its traffic:${problems.join("")}`);
}

function checkResponded(members: readonly MemberTraffic[]): void {
  const silent = members.filter(({ state }) => state === "error").length;
  if (silent > 0)
    throw new CtlError("error", `${silent} of ${members.length} members did not answer`);
}
