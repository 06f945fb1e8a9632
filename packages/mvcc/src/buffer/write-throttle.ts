import type { Clock } from "@kvorum/base";
import { limits } from "../limits.ts";

/**
 * Throttles writes as the write buffer fills, because a full buffer stalls them for a whole commit.
 * The free space is spread over time: the less there is, the longer each byte takes. Writes
 * converge on the engine's rate, with headroom for a late commit.
 */
export class WriteThrottle {
  readonly fullBytes: number;
  readonly #clock: Clock;
  /** Writes are not throttled up to this many buffered bytes. */
  readonly #unthrottledBytes: number;
  /** Bytes written in excess of the allowed rate. */
  #excessBytes = 0;
  #seenBytes = 0;
  /**
   * When `mustWait` last saw more than `#unthrottledBytes`; undefined if it has seen less since.
   */
  #seenMs: number | undefined;

  constructor(clock: Clock, fullBytes: number) {
    const { freeShare, freeCommits } = limits.writePace;
    this.#clock = clock;
    this.fullBytes = fullBytes;
    this.#unthrottledBytes = Math.max(freeShare * fullBytes, freeCommits * limits.commitBytesMax);
  }

  /** @param writtenBytes the total ever buffered */
  mustWait(bufferedBytes: number, writtenBytes: number): boolean {
    if (bufferedBytes > this.fullBytes) return true;
    if (bufferedBytes <= this.#unthrottledBytes) {
      this.#seenMs = undefined;
      return false;
    }
    const nowMs = this.#clock.nowMs();
    if (this.#seenMs === undefined) this.#excessBytes = 0;
    else {
      const paidBytes = (nowMs - this.#seenMs) / this.#msOfByte(bufferedBytes);
      // One huge revision must not delay later writes while the buffer has space for them.
      const newBytes = Math.min(writtenBytes - this.#seenBytes, limits.commitBytesMax);
      this.#excessBytes = Math.max(0, this.#excessBytes + newBytes - paidBytes);
    }
    this.#seenBytes = writtenBytes;
    this.#seenMs = nowMs;
    return this.#excessBytes > 0;
  }

  /**
   * The delay per byte. It grows from 0 at `#unthrottledBytes` to its maximum just before
   * `fullBytes`.
   */
  #msOfByte(bufferedBytes: number): number {
    const { spreadMs, slowestBytesPerMs } = limits.writePace;
    const throttledBytes = this.fullBytes - this.#unthrottledBytes;
    const spareBytes = this.fullBytes - bufferedBytes;
    return Math.min(spreadMs / spareBytes - spreadMs / throttledBytes, 1 / slowestBytesPerMs);
  }
}
