/**
 * Collects bytes that arrive in pieces, using at most twice their size however small the pieces
 * are: a list of single bytes would take 400 times as much. A lone piece is not copied.
 */
export class GatheredBytes {
  #bytes: Buffer = NO_BYTES;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  /** @param piece may be kept, so nobody may change it */
  push(piece: Buffer): void {
    const at = this.#length;
    this.#length += piece.length;
    if (at === 0) {
      this.#bytes = piece;
      return;
    }
    if (this.#length > this.#bytes.length) {
      const grown = Buffer.allocUnsafe(Math.max(this.#length, 2 * at));
      this.#bytes.copy(grown, 0, 0, at);
      this.#bytes = grown;
    }
    piece.copy(this.#bytes, at);
  }

  /** Empties it. The bytes are the caller's. */
  take(): Buffer {
    const bytes = this.#bytes.subarray(0, this.#length);
    this.#bytes = NO_BYTES;
    this.#length = 0;
    return bytes;
  }
}

const NO_BYTES = Buffer.alloc(0);
