import { existsSync } from "node:fs";
import { BenchError } from "../../bench-error.ts";
import type { Target } from "../../compare/servers/target.ts";
import { SAMPLES_MIN } from "../../load/latency-histogram.ts";
import type { ChangeLog } from "../../replay/change-log.ts";
import { RECORDED_METRICS } from "../../replay/recording.ts";
import { planReplay, type ReplayPlan } from "../../replay/replay-plan.ts";
import { readTraffic } from "../../replay/traffic.ts";
import type { Growth } from "../../snapshot/growth.ts";
import type { CommandLine } from "../command-line/command-line.ts";
import { numberOf, readFileOf } from "../command-line/flag-values.ts";
import type { Flags } from "../command-line/flags.ts";
import { warn } from "../command-line/warn.ts";

/** What the commands that restore a snapshot share. */

/** The default of --max-request-bytes. */
const REQUEST_BYTES_DEFAULT = 1.5 * 2 ** 20;

/** No quota, and room for the largest write, since the user's servers may have raised both. */
export function limitArgs(writeBytesMax: number): string[] {
  const requestBytes = Math.max(REQUEST_BYTES_DEFAULT, 2 * writeBytesMax);
  return ["--quota-backend-bytes=-1", "--max-request-bytes", String(requestBytes)];
}

/** The targets without an etcd on PATH that can't be restored. @throws BenchError "USAGE" */
export function restorable(targets: readonly Target[], flags: Flags): Target[] {
  const kept = targets.filter(({ name, utility, isPersistent }) => {
    if (isPersistent && existsSync(utility.command)) return true;
    const reason = isPersistent ? `${utility.command} is missing` : "it keeps nothing on the disk";
    const fault = `${name} can't be restored from a snapshot, since ${reason}`;
    if (!isPersistent || flags.etcd !== undefined || targets.length === 1) {
      throw new BenchError("USAGE", `${fault}: ${isPersistent ? "install it" : "leave it out"}`);
    }
    warn(`${fault}, so it is left out`);
    return false;
  });
  if (kept.some(({ isReference }) => isReference)) return kept;
  return kept.map((target, i) => ({ ...target, isReference: i === 0 }));
}

/**
 * The usual warm-up has 60,000 writes. V8's background threads take a quarter of a member's CPU time
 * after 20,000 writes of the recording, and level off below a tenth after 40,000.
 *
 * At the fixed rate, CPU time is counted in steps of 10 ms, which should be a small part of the run.
 */
const LENGTHS = {
  full: {
    seconds: 2,
    warmupSeconds: 6,
    steadyCallsMin: { writes: 400, reads: SAMPLES_MIN.p99Us + 1 },
  },
  quick: { seconds: 1, warmupSeconds: 1, steadyCallsMin: { writes: 400, reads: 0 } },
  quickAdvice: { seconds: 1, warmupSeconds: 0.5, steadyCallsMin: { writes: 200, reads: 0 } },
} as const;

/** Reads `--metrics` first, so that a wrong file costs no reading of a snapshot. @throws BenchError */
export function replayPlanner({
  verb,
  flags,
  given,
}: CommandLine): (changeLog: ChangeLog, growth?: Growth) => ReplayPlan {
  const path = flags.metrics ?? RECORDED_METRICS;
  const trafficOf = readTraffic(readFileOf("metrics", path), path);
  const isAssumed = flags.snapshot !== undefined && flags.metrics === undefined;
  const trafficSource = isAssumed
    ? "assumed from a Kubernetes cluster; --metrics FILE takes yours"
    : "from the cluster's metrics";
  const usual = LENGTHS[flags.quick ? (verb === "advise" ? "quickAdvice" : "quick") : "full"];
  const lengths = {
    seconds: numberOf(given, "seconds") ?? usual.seconds,
    warmupSeconds: numberOf(given, "warmup") ?? usual.warmupSeconds,
    steadyCallsMin: given.seconds === undefined ? usual.steadyCallsMin : { writes: 0, reads: 0 },
  };
  const ratePerSecond = numberOf(flags, "rate");
  const fixed = { ...lengths, ratePerSecond, trafficSource, isOwnTraffic: path === flags.metrics };
  return (changeLog, growth) =>
    planReplay({ ...fixed, changeLog, growth, traffic: trafficOf(changeLog) });
}
