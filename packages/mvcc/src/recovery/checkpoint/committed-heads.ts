import type { WriteGeneration } from "../../buffer/write-generation.ts";
import { KeyValueReader } from "../../record/key-value.ts";
import { headOf } from "../../record/record-head.ts";
import { type DeltaFrame, DeltaFrameWriter } from "./delta-frame.ts";
import { limits } from "./limits.ts";

/**
 * Collects the heads of the latest committed records, without a gap, as frames for the delta.
 * Taking them from the write buffer avoids reading all values back from the engine.
 */
export class CommittedHeads {
  #full: DeltaFrame[] = [];
  /** Undefined while nothing is known of the last commit's records. */
  #open: DeltaFrameWriter | undefined;
  #upTo = 0;

  /** Call this or `forget` for each commit, in their order. Nothing of the generation is kept. */
  add(generation: WriteGeneration): void {
    const { firstMain, endMain, recordCount, bytes } = generation;
    if (firstMain === undefined) return;
    const areSmall = bytes < recordCount * limits.deltaRecordBytesMin;
    const isLeftOut = areSmall && recordCount > limits.settledSmallRecordsMax;
    if (isLeftOut || this.#full.length >= limits.settledFramesMax) this.forget();
    if (isLeftOut) return;
    this.#open ??= new DeltaFrameWriter(firstMain - 1);
    const reader = new KeyValueReader();
    for (let main = firstMain; main < endMain; main++) {
      for (let sub = 0; sub < generation.subCount(main); sub++) {
        this.#open.add(headOf(generation.storedAt(main, sub), reader));
      }
      if (this.#open.lengthBytes >= limits.frameBytes) this.#full.push(this.#open.take(main));
    }
    this.#upTo = endMain - 1;
  }

  forget(): void {
    this.#full = [];
    this.#open = undefined;
  }

  /** All that have come since the last call, as far as they reach back without a gap. */
  take(): DeltaFrame[] {
    if (this.#open?.lengthBytes) this.#full.push(this.#open.take(this.#upTo));
    return this.#full.splice(0);
  }
}
