import { Fifo } from "@kvorum/base";

interface Batch {
  readonly lastId: number;
  readonly bytes: number;
  readonly takenMs: number;
}

/**
 * Counts the bytes of this member's proposals that the core has taken and that are not applied yet.
 * They count even after their clients have been told of a time-out: their entries stay in memory.
 */
export class BytesUnderWay {
  readonly #batches = new Fifo<Batch>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  add(batch: Batch): void {
    this.#batches.push(batch);
    this.#bytes += batch.bytes;
  }

  /** Proposals are applied in the order of their ids, so the earlier ones are applied or lost. */
  applied(id: number): void {
    while (this.#batches.length > 0 && this.#batches.first!.lastId <= id) this.#shift();
  }

  /** Stops counting the proposals that were taken before `ms`, since they may have been lost. */
  forgetBefore(ms: number): void {
    while (this.#batches.length > 0 && this.#batches.first!.takenMs < ms) this.#shift();
  }

  #shift(): void {
    this.#bytes -= this.#batches.shift()!.bytes;
  }
}
