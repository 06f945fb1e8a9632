import { nodeClock } from "@kvorum/base/node";
import { awaitCommits } from "../../load/await-commits.ts";
import type { LoadOptions } from "../../load/load-options.ts";
import type { LoadResult } from "../../load/load-result.ts";
import { readMetrics } from "../../load/server-metrics.ts";
import { createSource, runCount, runWhile } from "../../load/session.ts";
import type { Workload, WorkloadContext } from "../workload.ts";
import { datasetOf } from "./dataset.ts";
import { putOperation } from "./put-operation.ts";

/** Puts every key of the key space once, in order. @throws BenchError */
export function fill(load: LoadOptions): Promise<LoadResult> {
  const source = createSource({ ...load, distribution: "sequential" });
  return runCount(load, putOperation(source), load.keyCount);
}

/** The same as a row of a report, for what a filled store occupies. */
export const FILL: Workload = {
  name: "fill",
  title: "fill: every key put once, in order",
  family: "Keys and transactions",
  isWrite: true,
  // Loads the code of the server's metrics handler, whose CPU time is not the fill's.
  prepare: ({ load }) => awaitCommits(load),
  run: ({ load }) => fill(load),
};

const PRIMING = { puts: 20_000, bytes: 8e6 };

/** A short fill for a new process, which starts its engine's threads and compiles its write path. */
export async function prime({ load, data }: WorkloadContext): Promise<void> {
  const byBytes = Math.ceil(PRIMING.bytes / (load.keyBytes + load.valueBytes));
  // Wrong responses are not reported here: the workload makes the same calls next.
  if (data !== undefined) await runCount(load, data.put, Math.min(PRIMING.puts, byBytes));
  else await fill({ ...load, keyCount: Math.min(load.keyCount, PRIMING.puts, byBytes) });
  await awaitCommits(load);
}

const PRIMING_READS = { count: 40_000, msMax: 1_000 };

/** Compiles the read path of a new process, whose rate doubles over its first reads. */
export async function primeReads(context: WorkloadContext): Promise<void> {
  // The write buffer serves reads, too.
  await awaitCommits(context.load);
  const untilMs = nodeClock.nowMs() + PRIMING_READS.msMax;
  let left = PRIMING_READS.count;
  // Wrong responses are not reported here: the workload makes the same calls next.
  await runWhile(context.load, {
    choose: datasetOf(context).get,
    goesOn: () => left-- > 0 && nodeClock.nowMs() < untilMs,
  });
}

/** More small records than the default cache holds. */
const KEYS_MAX = 250_000;
/** An engine with very slow reads is left half warm, which the run's cache hit ratio then shows. */
const WARM_MS_MAX = 5_000;
const WIDTH = { connections: 4, streams: 50 };

/** A cache grows only for keys that are read again. */
const WARM_PASSES = 2;

/** Reads every key twice at each endpoint that has a cache of records. */
export async function warmCache({ load, data }: WorkloadContext): Promise<void> {
  await awaitCommits(load);
  for (const endpoint of load.endpoints) {
    const metrics = await readMetrics(endpoint, load.tls);
    if (metrics("kvorum_cache_hits_total") === undefined) continue;
    const untilMs = nodeClock.nowMs() + WARM_MS_MAX;
    for (let pass = 0; pass < WARM_PASSES; pass++) {
      let left = Math.min(load.keyCount, KEYS_MAX);
      // Wrong responses are not reported here: the workload reads the same keys next.
      await runWhile(
        { ...load, ...WIDTH, endpoints: [endpoint] },
        {
          choose: datasetOf({ load, data }).inOrder(),
          goesOn: () => left-- > 0 && nodeClock.nowMs() < untilMs,
        },
      );
    }
  }
}
