import { limits } from "../limits.ts";
import type { StoreState } from "../store-state.ts";

/** Ends a batch of a long response, or a chunk of a RangeStream, when it is time to yield. */
export class BatchTimer {
  readonly #state: StoreState;
  readonly #startMs: number;
  #nextCheckBytes: number = limits.sharedBatch.bytesMin;

  /** The batch begins now. */
  constructor(state: StoreState) {
    this.#state = state;
    this.#startMs = state.clock.nowMs();
  }

  /** Call it after each record, with the batch and its size so far. */
  isOver({ length }: { readonly length: number }, bytes: number): boolean {
    const { clock, records, timeBudget } = this.#state;
    // Short batches would fetch few records from the disk together.
    const mayYield = bytes >= this.#nextCheckBytes && !records.isCold;
    if (!mayYield && length % limits.rangeStallRecords !== 0) return false;
    if (mayYield) this.#nextCheckBytes = bytes + limits.sharedBatch.lookBytes;
    const tookMs = clock.nowMs() - this.#startMs;
    return tookMs >= limits.rangeStallMs || (mayYield && tookMs >= timeBudget.ms);
  }

  end(): void {
    this.#state.timeBudget.notePiece(this.#startMs);
  }
}
