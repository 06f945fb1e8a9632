/**
 * Cuts many small Buffers out of one allocation, which is several times cheaper than one allocation
 * each. A piece keeps its whole slab from the garbage collector, so it suits bytes that are dropped
 * at about the same time, as neighbouring records are.
 */
export class Slab {
  readonly #slabBytes: number;
  #bytes = Buffer.alloc(0);
  #used = 0;

  /** @param slabBytes the size of one allocation */
  constructor(slabBytes = SLAB_BYTES) {
    this.#slabBytes = slabBytes;
  }

  /** Uninitialized bytes that the caller owns. */
  take(length: number): Buffer {
    if (length > LARGE_BYTES) return Buffer.allocUnsafeSlow(length);
    if (this.#used + length > this.#bytes.length) {
      this.#bytes = Buffer.allocUnsafeSlow(this.#slabBytes);
      this.#used = 0;
    }
    const start = this.#used;
    this.#used += length;
    return this.#bytes.subarray(start, this.#used);
  }

  /** Copies `bytes` into a slab. Bytes too large for a slab are returned as they are. */
  keep(bytes: Uint8Array): Uint8Array {
    if (bytes.length > LARGE_BYTES) return bytes;
    const copy = this.take(bytes.length);
    copy.set(bytes);
    return copy;
  }
}

/**
 * From this size on, the C library maps an allocation separately and unmaps it when it is freed.
 * Smaller allocations fragment its heap under load. Source: the limit that bin/kvorum.js sets.
 */
export const MAPPED_BYTES = 1024 * 1024;

const SLAB_BYTES = 64 * 1024;
/** Above this size, a separate allocation wastes less than the unused end of a slab would. */
export const LARGE_BYTES = 8 * 1024;
