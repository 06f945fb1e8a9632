// Counters of where work waits, by name. They belong to the process, like the event loop that all
// its members share. A worker thread has its own, which are not exported.
import type { Clock } from "../clock.ts";

/**
 * The values of the label `queue`: what waits, and for what. Requests that wait because their
 * client doesn't read its responses are not counted.
 */
const QUEUES = [
  "connections", // new connections, for a file descriptor
  "client_rates", // calls, for their client's rates in --limits-file
  "proposals", // writes, for earlier ones to be applied
  "reads", // long reads, for their turn on the event loop
  "key_reads", // gets, for the disk
  "long_replies", // the chunks of long responses, for their turn on the event loop
  "large_reads", // ranges that sort or filter many keys, for each other
  "engine_views", // scans, for a view of the store
  "json_requests", // requests to the JSON gateway
  "json_bodies", // the bodies of those requests
  "passwords", // logins
  "permission_checks", // renewals of leases with many keys
  "lease_lists", // long queries about leases, for their turn on the leader
  "lease_replies", // queries about leases with long responses, of which only a few run at once
  "lease_forwards", // calls about leases at a follower, to be forwarded to the leader
  "v2_reads", // reads of the v2 API
  "v2_changes", // writes of the v2 API
  "diagnostics", // kvorumctl du and kvorumctl history
  "hashes", // Hash and HashKV
  "backup_files", // calls to a file:// backup target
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
