/** A read over several turns. */
export interface GrowingRead {
  /** Memory that grows with the keys it has passed; absent if it keeps none. */
  readonly heldBytes?: number;
}

/**
 * Lets one read at a time grow beyond a bound, in the order in which they reach it. Reads share one
 * thread, so side by side they would all end late, and need their memory at the same time.
 */
export class LargeReads {
  readonly #bytesMax: number;
  readonly #line = new Set<GrowingRead>();

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Whether it may work in this turn. Whoever asks does so in each turn, until it calls `leave`. */
  admits(read: GrowingRead): boolean {
    if ((read.heldBytes ?? 0) <= this.#bytesMax) {
      // A transaction may have finished the range that made it large.
      this.leave(read);
      return true;
    }
    const [first] = this.#line.add(read);
    return first === read;
  }

  leave(read: GrowingRead): void {
    this.#line.delete(read);
  }
}
