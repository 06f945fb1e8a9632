import { nodeClock } from "@kvorum/base/node";
import { awaitCommits } from "../load/await-commits.js";
import { readMetrics } from "../load/server-metrics.js";
import { runWhile } from "../load/session.js";
import { datasetOf } from "./dataset.js";
import type { WorkloadContext } from "./workload.js";

/** More small records than the default cache holds. */
const KEYS_MAX = 250_000;
/** An engine with very slow reads is left half warm, which the run's cache hit ratio then shows. */
const WARM_MS_MAX = 5_000;
const WIDTH = { connections: 4, streams: 50 };

/** Reads every key once at each endpoint that has a cache of records. */
export async function warmCache({ load, data }: WorkloadContext): Promise<void> {
  await awaitCommits(load);
  for (const endpoint of load.endpoints) {
    const metrics = await readMetrics(endpoint, load.tls);
    if (metrics("kvorum_cache_hits_total") === undefined) continue;
    const untilMs = nodeClock.nowMs() + WARM_MS_MAX;
    let left = Math.min(load.keyCount, KEYS_MAX);
    // Wrong replies are not reported here: the workload reads the same keys next.
    await runWhile(
      { ...load, ...WIDTH, endpoints: [endpoint] },
      {
        choose: datasetOf({ load, data }).inOrder(),
        goesOn: () => left-- > 0 && nodeClock.nowMs() < untilMs,
      },
    );
  }
}
