/**
 * Collects bytes that arrive in chunks, in at most twice their size however small the chunks are. A
 * list of single bytes would take 400 times as much. A single chunk is not copied.
 */
export class GatheredBytes {
  #bytes: Buffer = NO_BYTES;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** @param chunk may be retained, so it must not change */
  push(chunk: Buffer): void {
    const at = this.#length;
    this.#length += chunk.length;
    if (at === 0) {
      this.#bytes = chunk;
      return;
    }
    if (this.#length > this.#bytes.length) {
      const grown = Buffer.allocUnsafe(Math.max(this.#length, 2 * at));
      this.#bytes.copy(grown, 0, 0, at);
      this.#bytes = grown;
    }
    chunk.copy(this.#bytes, at);
  }

  /** Empties the collector. The caller owns the returned bytes. */
  take(): Buffer {
    const bytes = this.#bytes.subarray(0, this.#length);
    this.#bytes = NO_BYTES;
    this.#length = 0;
    return bytes;
  }
}

const NO_BYTES = Buffer.alloc(0);
