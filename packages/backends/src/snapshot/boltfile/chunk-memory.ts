import type { PagesMemory } from "../../port/packed-formats.ts";
import { CHUNK_BYTES_DEFAULT } from "./limits.ts";

/**
 * A pool of one stream's chunk buffers, which the receiver returns for reuse. A fresh buffer for
 * each megabyte of a large file would count against the heap limit, and cause repeated full GCs.
 */
export class ChunkMemory implements PagesMemory {
  readonly #chunkBytes: number;
  readonly #spare: ArrayBuffer[] = [];

  constructor(chunkBytes = CHUNK_BYTES_DEFAULT) {
    this.#chunkBytes = chunkBytes;
  }

  /** At least `bytes`, and a whole chunk where that is more; not zeroed. */
  take(bytes: number): Buffer {
    if (bytes > this.#chunkBytes) return Buffer.allocUnsafeSlow(bytes);
    const spare = this.#spare.pop();
    return spare === undefined ? Buffer.allocUnsafeSlow(this.#chunkBytes) : Buffer.from(spare);
  }

  takeSpare(): ArrayBuffer[] {
    return this.#spare.splice(0);
  }

  /** `chunk` is what was taken or a part of it; nobody may use it afterwards. */
  give(chunk: Buffer): void {
    const memory = chunk.buffer;
    if (!(memory instanceof ArrayBuffer) || memory.byteLength !== this.#chunkBytes) return;
    if (this.#spare.length < SPARE_CHUNKS_MAX) this.#spare.push(memory);
  }
}

/** The most chunks that a receiver holds, plus those in flight. */
const SPARE_CHUNKS_MAX = 12;
