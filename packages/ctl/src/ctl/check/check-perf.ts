import { nodeClock } from "@kvorum/base/node";
import { ProgressBar } from "@kvorum/base/progress";
import { CtlError } from "../../cli/ctl-error.ts";
import { flag } from "../../cli/flags.ts";
import { ctlVerb } from "../context.ts";
import {
  modelOf,
  openClients,
  randomKeys,
  requireNoKeys,
  tidyingFlags,
  tidyUp,
} from "./check-keys.ts";
import { errorLines, type LoadStats, PacedPermits, runLoad } from "./load.ts";

/** etcdctl's. */
const MODELS = {
  s: { perSecond: 150, clients: 50 },
  m: { perSecond: 1_000, clients: 200 },
  l: { perSecond: 8_000, clients: 500 },
  xl: { perSecond: 15_000, clients: 1_000 },
};

const DURATION_MS = 60_000;
const KEY_BYTES = 256;
const VALUE_BYTES = 1_024;

/** Share of the rate that a cluster has to reach, and seconds that it may take; etcdctl's. */
const SHARE_MIN = 0.9;
const SLOWEST_MAX = 0.5;
const DEVIATION_MAX = 0.1;

export const checkPerf = ctlVerb({
  name: "perf",
  usage: "perf [options]",
  summary: "Check the performance of the etcd cluster",
  flags: {
    load: flag.string(
      "The performance check's workload model. Accepted workloads: s(small), m(medium), l(large), xl(xLarge). Different workload models use different configurations in terms of number of clients and expected throughput.",
      "s",
      { choices: ["small", "medium", "large", "xLarge"] },
    ),
    prefix: flag.string(
      "The prefix for writing the performance check's keys.",
      "/etcdctl-check-perf/",
    ),
    ...tidyingFlags,
  },
  argsUsed: 0,
  async run(context, { flags }) {
    const model = modelOf(MODELS, flags.load);
    const clients = await openClients(context, model.clients);
    const [first] = clients;
    await requireNoKeys(first!, flags.prefix);
    const bar = new ProgressBar(context.io.stderr, "check", {
      amount: (seconds) => `${seconds} s`,
    });
    const startMs = nodeClock.nowMs();
    const second = nodeClock.every(1_000, () => {
      const seconds = Math.round((nodeClock.nowMs() - startMs) / 1_000);
      bar.update(seconds, DURATION_MS / 1_000);
    });
    const figures = await runLoad({
      clients,
      clock: nodeClock,
      turns: new PacedPermits({
        clock: nodeClock,
        perSecond: model.perSecond,
        durationMs: DURATION_MS,
        signal: context.io.interrupted,
      }),
      nextKey: randomKeys(flags.prefix, KEY_BYTES),
      value: Buffer.alloc(VALUE_BYTES),
    });
    second.clear();
    bar.stop();
    await tidyUp(context, first!, flags);
    const { lines, isGood } = verdict(figures, model.perSecond);
    context.io.stdout.write(`${lines.join("\n")}\n`);
    if (!isGood) throw new CtlError("error", "");
  },
});

/** Judges the results against a target of `perSecond` puts, in etcdctl's words. */
export function verdict(
  { perSecond, slowest, deviation, errors }: LoadStats,
  expected: number,
): { readonly lines: readonly string[]; readonly isGood: boolean } {
  const writes = Math.trunc(perSecond) + 1;
  const isSteady = deviation <= DEVIATION_MAX;
  const isFast = perSecond / expected > SHARE_MIN;
  const isPrompt = slowest <= SLOWEST_MAX;
  const isGood = errors.size === 0 && isFast && isPrompt && isSteady;
  const lines = [
    ...errorLines(errors),
    isFast
      ? `PASS: Throughput is ${writes} writes/s`
      : `FAIL: Throughput too low: ${writes} writes/s`,
    isPrompt
      ? `PASS: Slowest request took ${slowest.toFixed(6)}s`
      : `Slowest request took too long: ${slowest.toFixed(6)}s`,
    isSteady
      ? `PASS: Stddev is ${deviation.toFixed(6)}s`
      : `Stddev too high: ${deviation.toFixed(6)}s`,
    isGood ? "PASS" : "FAIL",
  ];
  return { lines, isGood };
}
