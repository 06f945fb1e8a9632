import { type Clock, QueueMeter } from "@kvorum/base";

/** A read that spans several event loop turns. */
export interface GrowingRead {
  /** Memory that grows with the keys it has passed; absent if it keeps none. */
  readonly heldBytes?: number;
}

/**
 * Lets only one read at a time grow beyond a memory bound, first come, first served. Reads share
 * one thread, so running them together would make all of them late and add up their memory. It is
 * no `Semaphore`, because a read polls it in each turn, and may stop needing it in any.
 */
export class LargeReads {
  readonly #bytesMax: number;
  readonly #queue = new Set<GrowingRead>();
  readonly #meter: QueueMeter;

  constructor(bytesMax: number, clock: Clock) {
    this.#bytesMax = bytesMax;
    this.#meter = new QueueMeter("large_reads", clock);
  }

  /** Whether the read may run in this turn. It must ask in every turn until it calls `leave`. */
  admits(read: GrowingRead): boolean {
    if ((read.heldBytes ?? 0) <= this.#bytesMax) {
      // A transaction may have finished the range that made it large.
      this.leave(read);
      return true;
    }
    const [first] = this.#queue.add(read);
    this.#meter.set(this.#queue.size - 1);
    return first === read;
  }

  leave(read: GrowingRead): void {
    if (this.#queue.delete(read)) this.#meter.set(Math.max(0, this.#queue.size - 1));
  }
}
