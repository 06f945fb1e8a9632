import type { FastBatch } from "@kvorum/backends";
import { asBuffer } from "@kvorum/base";
import { isTombstoneKeyBytes, revisionKeyMain, revisionKeySub } from "./revision-key.ts";

/**
 * Walks the records of one batch, exposing each as byte offsets. An object for every key and value
 * would cost more than the rest of a scan, so none is created if the engine returns its records
 * packed.
 */
export class BatchCursor {
  readonly count: number;
  /** What `keyStart` and `keyEnd` point into; for a packed batch the same as `recordBytes`. */
  keyBytes: Buffer = EMPTY;
  keyStart = 0;
  keyEnd = 0;
  /** What `recordStart` and `recordEnd` point into. Memory of the whole batch: copy what stays. */
  recordBytes: Buffer = EMPTY;
  recordStart = 0;
  recordEnd = 0;
  readonly #batch: FastBatch;
  readonly #bounds: Uint32Array | undefined;

  constructor(batch: FastBatch) {
    this.#batch = batch;
    const { packed } = batch;
    this.count = packed === undefined ? batch.keys.length : packed.count;
    this.#bounds = packed?.bounds;
    if (packed === undefined) return;
    this.keyBytes = asBuffer(packed.bytes);
    this.recordBytes = this.keyBytes;
  }

  moveTo(index: number): void {
    const bounds = this.#bounds;
    if (bounds !== undefined) {
      const at = 3 * index;
      this.keyStart = bounds[at]!;
      this.keyEnd = bounds[at + 1]!;
      this.recordStart = this.keyEnd;
      this.recordEnd = bounds[at + 2]!;
      return;
    }
    const { keys, values } = this.#batch;
    this.keyBytes = asBuffer(keys[index]!);
    this.keyEnd = this.keyBytes.length;
    this.recordBytes = asBuffer(values[index]!);
    this.recordEnd = this.recordBytes.length;
  }

  /** Releases the batch's memory. The cursor must not be read afterwards. */
  recycle(): void {
    this.#batch.packed?.recycle?.();
  }

  /** The main revision, decoded from the key in bucket "key". */
  get main(): number {
    return revisionKeyMain(this.keyBytes, this.keyStart);
  }

  get sub(): number {
    return revisionKeySub(this.keyBytes, this.keyStart);
  }

  get isTombstone(): boolean {
    return isTombstoneKeyBytes(this.keyEnd - this.keyStart);
  }

  /** The size of key and record together. */
  get bytes(): number {
    return this.keyEnd - this.keyStart + this.recordEnd - this.recordStart;
  }

  /** One character a byte. */
  keyText(): string {
    return this.keyBytes.latin1Slice(this.keyStart, this.keyEnd);
  }

  /** A copy that outlives the batch. */
  copyKey(): Buffer {
    return copyOf(this.keyBytes, this.keyStart, this.keyEnd);
  }

  /** A copy that outlives the batch. */
  copyRecord(): Buffer {
    return copyOf(this.recordBytes, this.recordStart, this.recordEnd);
  }
}

const EMPTY = Buffer.alloc(0);

function copyOf(bytes: Buffer, start: number, end: number): Buffer {
  const copy = Buffer.allocUnsafe(end - start);
  bytes.copy(copy, 0, start, end);
  return copy;
}
