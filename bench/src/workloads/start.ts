import { BenchError } from "../bench-error.js";
import { type LoadResult, resultOf } from "../load/load-result.js";
import { SLICE_MS } from "../load/session.js";
import { Tally } from "../load/tally.js";
import type { Workload, WorkloadContext } from "./workload.js";

const STARTS = 5;

/** Starts a server on an empty directory, again and again; the rate is starts a second. */
export const START: Workload = {
  name: "start",
  title: "start on an empty directory, to the first linearizable answer",
  needsFill: false,
  needsControl: true,
  hasFixedConnections: true,
  run: runStarts,
};

async function runStarts({ server }: WorkloadContext): Promise<LoadResult> {
  if (server === undefined) throw new BenchError("CHECK", "only a server of our own is started");
  const tally = new Tally(SLICE_MS);
  tally.measure(0, Number.POSITIVE_INFINITY);
  let [readyMs, cpuMs] = [0, 0];
  for (let i = 0; i < STARTS; i++) {
    const started = await server.startEmpty();
    tally.success(0, started.readyMs);
    readyMs += started.readyMs;
    cpuMs += started.cpuMs;
  }
  return {
    ...resultOf(tally, { seconds: readyMs / 1000, untilMs: 0, unit: "starts" }),
    timeline: [],
    startedCpuSeconds: cpuMs / 1000,
    figures: { readyMs: readyMs / STARTS, startCpuMs: cpuMs / STARTS },
  };
}
