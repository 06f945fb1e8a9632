import type { Durations, Sample } from "@kvorum/ui/host-api";
import type { Distribution, Figures } from "./figures.ts";

/** What a member's metrics said at a time. */
export interface Reading {
  readonly timeMs: number;
  readonly figures: Figures;
}

/** The changes between two readings; undefined if the member restarted between them. */
export function sampleBetween(before: Reading, after: Reading): Sample | undefined {
  const [from, to] = [before.figures, after.figures];
  const seconds = (after.timeMs - before.timeMs) / 1000;
  const wasRestarted = to.puts < from.puts || (to.commits?.count ?? 0) < (from.commits?.count ?? 0);
  if (wasRestarted || seconds <= 0) return undefined;
  const rate = (name: "puts" | "deletes" | "ranges" | "txns") =>
    Math.max(0, to[name] - from[name]) / seconds;
  return {
    timeMs: after.timeMs,
    putsPerSecond: rate("puts"),
    deletesPerSecond: rate("deletes"),
    rangesPerSecond: rate("ranges"),
    txnsPerSecond: rate("txns"),
    requests: durationsBetween(from.requests, to.requests),
    logSyncs: durationsBetween(from.logSyncs, to.logSyncs),
    commits: durationsBetween(from.commits, to.commits),
    memoryBytes: to.memoryBytes,
    sizeBytes: to.sizeBytes,
  };
}

function durationsBetween(from: Distribution | null, to: Distribution | null): Durations | null {
  if (to === null) return null;
  const count = to.count - (from?.count ?? 0);
  if (count <= 0) return null;
  const buckets = [...to.buckets]
    .map(([bound, total]) => [bound, total - (from?.buckets.get(bound) ?? 0)] as const)
    .sort(([left], [right]) => left - right);
  return {
    count,
    meanMs: ((to.sumSeconds - (from?.sumSeconds ?? 0)) * 1000) / count,
    p99Ms: quantile(buckets, 0.99) * 1000,
  };
}

/**
 * Assumes that durations are evenly spread within a bucket. A quantile beyond the last finite bound
 * is reported as that bound. Source: Prometheus' histogram_quantile.
 */
function quantile(buckets: readonly (readonly [bound: number, total: number])[], share: number) {
  const rank = share * (buckets.at(-1)?.[1] ?? 0);
  let [lowerBound, lowerTotal] = [0, 0];
  for (const [bound, total] of buckets) {
    if (total >= rank) {
      if (bound === Number.POSITIVE_INFINITY) return lowerBound;
      const part = total === lowerTotal ? 1 : (rank - lowerTotal) / (total - lowerTotal);
      return lowerBound + (bound - lowerBound) * part;
    }
    [lowerBound, lowerTotal] = [bound, total];
  }
  return lowerBound;
}
