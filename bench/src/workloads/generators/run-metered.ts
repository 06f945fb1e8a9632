import { awaitCommits } from "../../load/await-commits.ts";
import type { LoadOptions } from "../../load/load-options.ts";
import type { LoadResult } from "../../load/load-result.ts";
import { readMetrics } from "../../load/server-metrics.ts";
import type { Workload, WorkloadContext } from "../workload.ts";
import { runTeam } from "./generator-team.ts";
import { portionOf } from "./portion.ts";

/**
 * Runs a workload, and adds what only the server's metrics can tell: how many of its reads the
 * cache served, and how long the engine needed to commit its writes.
 * @param onLoadEnd called after the last response, before any wait for the server
 */
export async function runMetered(
  workload: Workload,
  context: WorkloadContext,
  onLoadEnd: () => void,
): Promise<LoadResult> {
  const { load } = context;
  // Also before writes: a server's first /metrics request is slow, and must not count as a commit.
  const before = workload.isRead || workload.isWrite ? await cacheCounts(load) : undefined;
  let result = await runWorkload(workload, context);
  onLoadEnd();
  if (workload.isWrite) {
    const isOpenLoop = workload.takesRate === true && load.ratePerSecond !== undefined;
    const commitWaitMs = await awaitCommits(load);
    result = isOpenLoop
      ? { ...result, figures: { ...result.figures, commitWaitMs } }
      : sustained(result, commitWaitMs);
  }
  await workload.settle?.(context);
  if (before === undefined || !workload.isRead) return result;
  const after = await cacheCounts(load);
  const hits = after.hits - before.hits;
  const cacheHitRatio = hits / (hits + after.misses - before.misses);
  // etcd has no cache of records, and a count reads none.
  if (Number.isNaN(cacheHitRatio)) return result;
  return { ...result, figures: { ...result.figures, cacheHitRatio } };
}

/** The result of a closed loop, with its rate counted until the engine had committed. */
export function sustained(result: LoadResult, commitWaitMs: number): LoadResult {
  const { count, total, seconds, ratePerSecond, figures } = result;
  // The warm-up left its share of the backlog.
  const waitSeconds = total === 0 ? 0 : (commitWaitMs / 1000) * (count / total);
  return {
    ...result,
    ratePerSecond: count / (seconds + waitSeconds),
    figures: { ...figures, acknowledgedPerSecond: ratePerSecond, commitWaitMs },
  };
}

/** Sums over the endpoints; NaN if one does not report them. */
async function cacheCounts({ endpoints, tls }: LoadOptions) {
  const members = await Promise.all(endpoints.map((address) => readMetrics(address, tls)));
  const sum = (name: string): number =>
    members.reduce((total, metrics) => total + (metrics(name) ?? Number.NaN), 0);
  return { hits: sum("kvorum_cache_hits_total"), misses: sum("kvorum_cache_misses_total") };
}

/**
 * Runs a workload, in as many processes as the load asks for where it can be split: each has its
 * share of the connections and of the rate, and draws from a seed of its own.
 */
export async function runWorkload(
  workload: Workload,
  context: WorkloadContext,
): Promise<LoadResult> {
  // A process without a connection would have nothing to do.
  const processes = Math.min(context.load.processes, context.load.connections);
  const load = { ...context.load, processes };
  if (processes === 1 || !workload.canSplit) return workload.run({ ...context, load });
  const shares = Array.from({ length: processes }, (_, index) => ({
    workload: workload.name,
    load: shareOf(load, index),
    index,
    size: processes,
    isSliced: context.yieldTurn !== undefined,
  }));
  return runTeam(shares, context);
}

/** The part of process `index`: the remainder of a division goes to the first ones. */
export function shareOf(load: LoadOptions, index: number): LoadOptions {
  const { processes, connections, ratePerSecond, seed } = load;
  return {
    ...load,
    processes: 1,
    connections: portionOf(connections, { index, size: processes }),
    ratePerSecond: ratePerSecond === undefined ? undefined : ratePerSecond / processes,
    seed: seed + index,
  };
}
