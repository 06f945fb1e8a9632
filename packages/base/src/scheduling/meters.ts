// Counters of where work waits, by name. They belong to the process, like the event loop that all
// its members share. A worker thread has its own, which are not exported.
import type { Clock } from "../clock.js";

/** The values of the label `queue`. docs/operations/monitor.md explains each. */
const QUEUES = [
  "connections",
  "proposals",
  "reads",
  "key_reads",
  "long_replies",
  "large_reads",
  "engine_views",
  "json_requests",
  "json_bodies",
  "passwords",
  "permission_checks",
  "lease_lists",
  "lease_replies",
  "lease_forwards",
  "v2_reads",
  "v2_changes",
  "diagnostics",
  "hashes",
  "backup_files",
] as const;

/** The values of the label `work`; Prometheus reserves `job`. */
const JOBS = [
  "apply",
  "compaction",
  "checkpoint",
  "background_scan",
  "snapshot",
  "defragmentation",
  "verification",
  "file_reclaim",
] as const;

export type QueueName = (typeof QUEUES)[number];
export type JobName = (typeof JOBS)[number];

export interface QueueTotals {
  length: number;
  /** Summed over all waiters. */
  waitedMs: number;
}

export const queueTotals = Object.fromEntries(
  QUEUES.map((name) => [name, { length: 0, waitedMs: 0 }]),
) as Readonly<Record<QueueName, QueueTotals>>;

/** How long each job has slept, or waited under backpressure. */
export const throttledMs = Object.fromEntries(JOBS.map((name) => [name, 0])) as Record<
  JobName,
  number
>;

/** Adds one queue to the totals of its name. Work that is admitted at once never gets here. */
export class QueueMeter {
  readonly #totals: QueueTotals;
  readonly #clock: Pick<Clock, "nowMs">;
  #length = 0;
  #sinceMs = 0;

  constructor(name: QueueName, clock: Pick<Clock, "nowMs">) {
    this.#totals = queueTotals[name];
    this.#clock = clock;
  }

  /** Reports the queue's length. Its integral over time is the waiters' total wait. */
  set(length: number): void {
    if (length === this.#length) return;
    const nowMs = this.#clock.nowMs();
    this.#totals.waitedMs += this.#length * (nowMs - this.#sinceMs);
    this.#totals.length += length - this.#length;
    this.#length = length;
    this.#sinceMs = nowMs;
  }
}
