import type { Clock } from "@kvorum/base";
import { limits } from "./limits.js";

/**
 * Slows writes down as the write buffer fills. Once it is full, they stand still for the whole of each
 * commit. So the room that is left is spread over time: the less there is, the longer a byte takes.
 * Writes settle at the engine's rate, with room to spare for a commit that is late.
 */
export class WritePace {
  readonly fullBytes: number;
  readonly #clock: Clock;
  /** Up to here writes are not slowed down. */
  readonly #freeBytes: number;
  /** Bytes that were written ahead of the pace. */
  #aheadBytes = 0;
  #seenBytes = 0;
  /** When `mustWait` last found more than `#freeBytes`, unless it has found less since. */
  #seenMs: number | undefined;

  constructor(clock: Clock, fullBytes: number) {
    const { freeShare, freeCommits } = limits.writePace;
    this.#clock = clock;
    this.fullBytes = fullBytes;
    this.#freeBytes = Math.max(freeShare * fullBytes, freeCommits * limits.commitBytesMax);
  }

  /** @param writtenBytes all that were ever buffered */
  mustWait(bufferedBytes: number, writtenBytes: number): boolean {
    if (bufferedBytes > this.fullBytes) return true;
    if (bufferedBytes <= this.#freeBytes) {
      this.#seenMs = undefined;
      return false;
    }
    const nowMs = this.#clock.nowMs();
    if (this.#seenMs === undefined) this.#aheadBytes = 0;
    else {
      const paidBytes = (nowMs - this.#seenMs) / this.#msOfByte(bufferedBytes);
      // One huge revision must not hold up the writes behind it while there is room for them.
      const newBytes = Math.min(writtenBytes - this.#seenBytes, limits.commitBytesMax);
      this.#aheadBytes = Math.max(0, this.#aheadBytes + newBytes - paidBytes);
    }
    this.#seenBytes = writtenBytes;
    this.#seenMs = nowMs;
    return this.#aheadBytes > 0;
  }

  /** Grows from 0 at `#freeBytes` to its maximum shortly before `fullBytes`. */
  #msOfByte(bufferedBytes: number): number {
    const { spreadMs, slowestBytesPerMs } = limits.writePace;
    const wholeRoom = this.fullBytes - this.#freeBytes;
    const room = this.fullBytes - bufferedBytes;
    return Math.min(spreadMs / room - spreadMs / wholeRoom, 1 / slowestBytesPerMs);
  }
}
