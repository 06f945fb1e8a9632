import type { Clock } from "@kvorum/base";
import { limits } from "../limits.ts";

/**
 * Adapts the size of engine commits so that they don't delay WAL syncs.
 *
 * A B-tree commit hands all its scattered pages to the disk at once, and the next WAL write queues
 * behind them: at 3,000 IOPS, 300 pages take 100 ms. So a scale factor shrinks with each commit
 * that made a WAL write late, and grows slowly otherwise. It stays near 1 on a fast disk, or if the
 * WAL has its own disk.
 *
 * Rejected: pauses between commits, which leave each burst as long as it was. Also a bound on a
 * commit's duration, which includes its reads and CPU time.
 */
export class CommitScaler {
  readonly #clock: Pick<Clock, "nowMs">;
  #value = 1;
  /** An estimate of the tenth percentile of WAL write latency. */
  #quickMs: number | undefined;
  /** Once set, the latest commit can't shrink the scale factor any further. */
  #isAdjusted = false;
  /** When the last commit ended; infinity while one is in flight. */
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  /** The scale factor for commit sizes, at most 1. */
  get value(): number {
    return this.#value;
  }

  /** Restores the full size for an urgent compaction, whatever the current commit does. */
  lift(): void {
    this.#value = 1;
    this.#isAdjusted = true;
  }

  commitBegins(): void {
    this.#isAdjusted = false;
    this.#untilMs = Number.POSITIVE_INFINITY;
  }

  commitEnds(): void {
    this.#untilMs = this.#clock.nowMs();
    this.#value = Math.min(1, this.#value * limits.commitScaler.growth);
  }

  /** Reports a WAL write that has just become durable. */
  logWritten(tookMs: number): void {
    const { lateMs, lateFactor, shrinking, least, quickStep } = limits.commitScaler;
    const quickMs = this.#quickMs ?? tookMs;
    const stepMs = quickStep * Math.max(1, quickMs);
    // Steps down are nine times as large, so the estimate converges on the tenth percentile.
    this.#quickMs = tookMs < quickMs ? Math.max(tookMs, quickMs - 9 * stepMs) : quickMs + stepMs;
    const timelyMs = lateFactor * quickMs + lateMs;
    if (tookMs <= timelyMs) return;
    if (this.#isAdjusted || this.#clock.nowMs() - tookMs > this.#untilMs) return;
    this.#isAdjusted = true;
    // Bounded, since the disk may have stalled for an unrelated reason.
    const factor = shrinking * Math.max(1 / 2, timelyMs / tookMs);
    // If every sync is slow, small commits would make almost no progress.
    const floor = Math.min(1, least * Math.max(1, quickMs));
    this.#value = Math.max(floor, this.#value * factor);
  }
}
