import type { Clock } from "@kvorum/base";
import { limits } from "./limits.js";

/**
 * Finds how large commits may be without holding up the member's log.
 *
 * A B-tree's commit hands the disk all its scattered pages at once, and the log's next write waits
 * behind them: at 3,000 writes a second, 300 pages take 100 ms. So the share shrinks with each commit
 * during which a write of the log was late, and grows slowly with each other one. On a fast disk, or
 * with the log on another one, it stays near 1.
 *
 * Rejected: pauses between commits, which leave each burst as long as it was. Also a bound on a
 * commit's own time, which includes its reads and its computing.
 */
export class CommitShare {
  readonly #clock: Pick<Clock, "nowMs">;
  #value = 1;
  /** About the tenth percentile of the log's writes. */
  #quickMs: number | undefined;
  /** The latest commit shrinks the share no further. */
  #isJudged = false;
  /** The end of the last commit; unbounded while one is under way. */
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  /** Of the usual size: at most 1. */
  get value(): number {
    return this.#value;
  }

  /** For a compaction that has no time to lose: the usual size, whatever the current commit does. */
  lift(): void {
    this.#value = 1;
    this.#isJudged = true;
  }

  commitBegins(): void {
    this.#isJudged = false;
    this.#untilMs = Number.POSITIVE_INFINITY;
  }

  commitEnds(): void {
    this.#untilMs = this.#clock.nowMs();
    this.#value = Math.min(1, this.#value * limits.commitShare.growth);
  }

  /** A write of the log has become durable just now. */
  logWritten(tookMs: number): void {
    const { lateMs, lateFactor, shrinking, least, quickStep } = limits.commitShare;
    const quickMs = this.#quickMs ?? tookMs;
    const stepMs = quickStep * Math.max(1, quickMs);
    // Steps down are nine times as long, so it settles where a tenth of the writes are quicker.
    this.#quickMs = tookMs < quickMs ? Math.max(tookMs, quickMs - 9 * stepMs) : quickMs + stepMs;
    const timelyMs = lateFactor * quickMs + lateMs;
    if (tookMs <= timelyMs) return;
    if (this.#isJudged || this.#clock.nowMs() - tookMs > this.#untilMs) return;
    this.#isJudged = true;
    // Bounded, since a disk may pause for a reason of its own.
    const factor = shrinking * Math.max(1 / 2, timelyMs / tookMs);
    // Where each sync is slow, small commits would get next to nothing done.
    const floor = Math.min(1, least * Math.max(1, quickMs));
    this.#value = Math.max(floor, this.#value * factor);
  }
}
