import type { ThreadTime } from "../../load/load-result.ts";
import type { Metrics } from "../../load/server-metrics.ts";

/**
 * Where the time of a run went at one member. Shares are fractions of the load's duration, with its
 * warm-up and without the turns of other servers. They overlap, since threads work at the same
 * time. A figure is absent where the server or the system does not tell.
 */
export interface TimeSpent {
  readonly seconds: number;
  /** Set in a cluster. */
  readonly member?: "leader" | "follower" | undefined;
  /** Set if the load had a fixed rate: its median latency, which grows once calls queue up. */
  readonly pacedP50Us?: number | undefined;
  readonly pacedP99Us?: number | undefined;
  /** CPU time of all the member's threads, in cores. */
  readonly cores?: number | undefined;
  /** Known of a Kvorum member that the bench has started on Linux. */
  readonly eventLoop?: ThreadShares | undefined;
  /** The mean lateness of Raft ticks; unknown if the member was suspended. */
  readonly eventLoopDelayMs?: number | undefined;
  /** Each includes the wait for the event loop. */
  readonly walSyncs?: Operations | undefined;
  /** Their share is of the time until the engine had caught up. */
  readonly commits?: Operations | undefined;
  /** The event loop spends this share inside the engine. It is estimated from a sample. */
  readonly getShare?: number | undefined;
  /** The fraction of the calls' latency for which gets queued, mostly for the engine's prefetches. */
  readonly getQueueShare?: number | undefined;
  /** Applying slept because the engine or the watchers were behind. */
  readonly throttledShare?: number | undefined;
  /** How long the engine still committed after the last response. */
  readonly lagSeconds?: number | undefined;
  /** The busiest process of the load generator. */
  readonly generator?: ThreadShares | undefined;
}

export interface ThreadShares {
  readonly running: number;
  /** It was runnable, but had no core. */
  readonly starved: number;
}

export interface Operations {
  readonly count: number;
  readonly meanMs: number;
  readonly share: number;
}

/** A member's metrics before and after a run. */
export interface MetricsSpan {
  readonly before: Metrics;
  readonly after: Metrics;
  /** The duration of the load. */
  readonly seconds: number;
  /** With the wait for commits and compactions that followed. */
  readonly wholeSeconds: number;
  /** How long the member was suspended each time. */
  readonly pausesSeconds: readonly number[];
  /** The latencies of all calls, added up. */
  readonly callSeconds: number;
}

const WAL_SYNCS = "etcd_disk_wal_fsync_duration_seconds";
const COMMITS = "etcd_disk_backend_commit_duration_seconds";
const LOOP_DELAY = "kvorum_event_loop_delay_seconds";
/** Source: the help of kvorum_engine_get_duration_seconds. */
const TIMED_GETS_ONE_IN = 64;
/** The buckets of both disk histograms, in etcd and in Kvorum. */
const BOUNDS_SECONDS = Array.from({ length: 14 }, (_, i) => 0.001 * 2 ** i);

/** The part of `TimeSpent` that a member's metrics tell. */
export function timeInMetrics(span: MetricsSpan): TimeSpent {
  const { seconds, wholeSeconds, pausesSeconds, callSeconds } = span;
  const operations = (name: string, ofSeconds: number, pauses: readonly number[]) => {
    const count = growth(span, `${name}_count`);
    const sum = growth(span, `${name}_sum`) - pausesWithin(span, name, pauses);
    // The sum is negative if operations that are as long as pauses were mistaken for them.
    if (!(count >= 0 && sum >= 0)) return undefined;
    const share = shareOf(sum, ofSeconds) ?? 0;
    return { count, share, meanMs: (1000 * share * ofSeconds) / Math.max(1, count) };
  };
  // No call is in flight at a pause, so a WAL sync seldom is. If many are that long, the disk is slow.
  const syncs = growth(span, `${WAL_SYNCS}_count`);
  const rarePauses = pausesSeconds.filter((pause) => asLongAs(span, WAL_SYNCS, pause) < syncs / 10);
  const delaySeconds = growth(span, `${LOOP_DELAY}_sum`) / growth(span, `${LOOP_DELAY}_count`);
  const getSeconds = TIMED_GETS_ONE_IN * growth(span, "kvorum_engine_get_duration_seconds_sum");
  const queuedSeconds = growth(span, 'kvorum_queue_wait_seconds_total{queue="key_reads"}');
  return {
    seconds,
    cores: known(growth(span, "process_cpu_seconds_total") / wholeSeconds),
    eventLoopDelayMs: pausesSeconds.length > 0 ? undefined : known(1000 * delaySeconds),
    walSyncs: operations(WAL_SYNCS, seconds, rarePauses),
    commits: operations(COMMITS, wholeSeconds, pausesSeconds),
    getShare: shareOf(getSeconds, seconds),
    getQueueShare: shareOf(queuedSeconds, callSeconds),
    throttledShare: shareOf(growth(span, 'kvorum_throttled_seconds_total{work="apply"}'), seconds),
  };
}

export function threadShares(time: ThreadTime, seconds: number): ThreadShares | undefined {
  const running = shareOf(time.runningSeconds, seconds);
  if (running === undefined) return undefined;
  return { running, starved: Math.min(1 - running, time.starvedSeconds / seconds) };
}

/** NaN if the server has no such metric. */
export function growth(span: Pick<MetricsSpan, "before" | "after">, name: string): number {
  return (span.after(name) ?? Number.NaN) - (span.before(name) ?? Number.NaN);
}

/**
 * An operation that is in flight when its server is suspended gets timed with the pause. So a pause
 * is taken to lie within an operation if the histogram has a further one that is long enough.
 *
 * Rejected: reading the metrics at each turn. It costs the server milliseconds of a slice of 100.
 */
function pausesWithin(span: MetricsSpan, name: string, pausesSeconds: readonly number[]): number {
  let [matched, sum] = [0, 0];
  for (const pause of pausesSeconds.toSorted((a, b) => b - a)) {
    if (asLongAs(span, name, pause) <= matched) continue;
    matched++;
    sum += pause;
  }
  return sum;
}

/** How many operations are in the bucket of `seconds` or above it. */
function asLongAs(span: MetricsSpan, name: string, seconds: number): number {
  const bound = BOUNDS_SECONDS.findLast((one) => one < seconds);
  const shorter = bound === undefined ? 0 : growth(span, `${name}_bucket{le="${bound}"}`);
  return growth(span, `${name}_count`) - shorter;
}

function shareOf(part: number, whole: number): number | undefined {
  return known(Math.max(0, Math.min(1, whole > 0 ? part / whole : Number.NaN)));
}

function known(value: number): number | undefined {
  return Number.isFinite(value) ? value : undefined;
}
