import type { CurvePoint, LatencySummary } from "./latency-histogram.ts";
import { Tally, type TimelinePoint } from "./tally.ts";

/** What one run of one workload against one server measured. */
export interface LoadResult {
  /** What `ratePerSecond` counts: "requests", "events", "keys", "bytes", "restarts". */
  readonly unit: string;
  readonly ratePerSecond: number;
  /** Right responses (or events...) within the measured time. */
  readonly count: number;
  /** Like `count`, but including the warm-up: the server's CPU time is divided by this. */
  readonly total: number;
  readonly seconds: number;
  /** Writes that were acknowledged, warm-up included; 0 where the workload does not count them. */
  readonly writes: number;
  /** Bytes of their keys and values, where these have no one size. */
  readonly putBytes?: number;
  /** How often each error message occurred; a run with any error is not clean. */
  readonly errors: Readonly<Record<string, number>>;
  readonly latency: LatencySummary;
  readonly curve: readonly CurvePoint[];
  readonly timeline: readonly TimelinePoint[];
  /** Further figures of the workload, by a name with its unit last. */
  readonly figures: Readonly<Record<string, number>>;
  /** Kinds of calls among them that a report also shows by themselves. */
  readonly parts?: Readonly<Record<string, LoadResult>>;
  /** Times that the workload set apart, such as those of its compactions. */
  readonly bands?: readonly Band[];
  /** CPU time of further generator processes, where there were some. */
  readonly processesCpuSeconds?: number;
  /** The event loop of the one among them that had the least time to spare. */
  readonly busiestProcess?: ThreadTime | undefined;
  /** CPU time of servers that the workload started, in place of those it ran against. */
  readonly startedCpuSeconds?: number;
  /** The whole histogram, as `LatencyHistogram.toText` writes it. */
  readonly histogram: string;
}

/** How long a thread ran, and how long it was runnable without a core; NaN except on Linux. */
export interface ThreadTime {
  readonly runningSeconds: number;
  readonly starvedSeconds: number;
}

/** A stretch of the timeline. */
export interface Band {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The errors of several runs together, each text with the number of times that it was said in all. */
export function sumOfErrors(
  ...runs: readonly Readonly<Record<string, number>>[]
): Record<string, number> {
  const sum: Record<string, number> = {};
  for (const errors of runs) {
    for (const [text, times] of Object.entries(errors)) sum[text] = (sum[text] ?? 0) + times;
  }
  return sum;
}

/** The result of a load that counts requests. */
export function resultOf(
  tally: Tally,
  options: {
    readonly seconds: number;
    readonly untilMs: number;
    readonly unit?: string;
    readonly count?: number;
    readonly figures?: Readonly<Record<string, number>>;
  },
): LoadResult {
  const count = options.count ?? tally.latencies.count;
  return {
    unit: options.unit ?? "requests",
    ratePerSecond: count / options.seconds,
    count,
    total: Math.max(count, tally.total),
    seconds: options.seconds,
    writes: tally.writes,
    errors: Object.fromEntries(tally.errors),
    latency: tally.latencies.summary(),
    curve: tally.latencies.curve(),
    timeline: tally.timeline(options.untilMs),
    figures: options.figures ?? {},
    histogram: tally.latencies.toText(),
  };
}

type Counted = Partial<Pick<LoadResult, "unit" | "count" | "seconds" | "figures" | "errors">>;

/**
 * The result of operations that were timed singly, such as restarts, and took `tookMs` each. Unless
 * `seconds` is given, they ran one after the other.
 */
export function timedResult(
  tookMs: readonly number[],
  { errors = {}, ...counted }: Counted,
): LoadResult {
  const tally = new Tally(Number.POSITIVE_INFINITY);
  tally.measure(0, Number.POSITIVE_INFINITY);
  for (const ms of tookMs) tally.success(0, ms);
  const seconds = tookMs.reduce((sum, ms) => sum + ms, 0) / 1000;
  return { ...resultOf(tally, { seconds, ...counted, untilMs: 0 }), errors };
}
