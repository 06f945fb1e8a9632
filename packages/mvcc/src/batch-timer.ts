import { limits } from "./limits.js";
import type { StoreState } from "./store-state.js";

/** Ends a batch of a long reply, or a chunk of a RangeStream, once others should get a turn. */
export class BatchTimer {
  readonly #state: StoreState;
  readonly #startMs: number;
  #nextLookBytes: number = limits.sharedBatch.bytesMin;

  /** The batch begins now. */
  constructor(state: StoreState) {
    this.#state = state;
    this.#startMs = state.clock.nowMs();
  }

  /** To be asked after each record, with the batch and its bytes so far. */
  isOver({ length }: readonly unknown[], bytes: number): boolean {
    const { clock, records, turnShare } = this.#state;
    // Short batches would fetch few records from the disk together.
    const mayShare = bytes >= this.#nextLookBytes && !records.isCold;
    if (!mayShare && length % limits.rangeStallRecords !== 0) return false;
    if (mayShare) this.#nextLookBytes = bytes + limits.sharedBatch.lookBytes;
    const tookMs = clock.nowMs() - this.#startMs;
    return tookMs >= limits.rangeStallMs || (mayShare && tookMs >= turnShare.ms);
  }

  end(): void {
    this.#state.turnShare.notePiece(this.#startMs);
  }
}
