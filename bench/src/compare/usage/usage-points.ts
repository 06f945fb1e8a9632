import type { ProcessUsage } from "./process-usage.ts";
import type { Sample } from "./sampler.ts";

/** What a server used at one time of a run. */
export interface UsagePoint {
  /** Since the run began. */
  readonly atMs: number;
  /** Processors that it kept busy since the point before. */
  readonly processors: number;
  readonly rssBytes: number;
}

/** Between two samples: Linux counts processor time in hundredths of a second. */
export const USAGE_INTERVAL_MS = 500;

/** A point for each sample after the first; none where the system does not tell. */
export function usagePoints(samples: readonly Sample<ProcessUsage>[]): UsagePoint[] {
  const points: UsagePoint[] = [];
  let before: { readonly atMs: number; readonly cpuSeconds: number } | undefined;
  for (const { atMs, value } of samples) {
    const { cpuSeconds, rssBytes } = value;
    if (cpuSeconds === undefined || rssBytes === undefined) continue;
    // A restarted server begins at zero.
    if (before !== undefined && cpuSeconds >= before.cpuSeconds) {
      const processors = ((cpuSeconds - before.cpuSeconds) * 1000) / (atMs - before.atMs);
      points.push({ atMs: Math.round(atMs), processors, rssBytes });
    }
    before = { atMs, cpuSeconds };
  }
  return points;
}
