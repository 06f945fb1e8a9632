import { SPARE_MEMORY_BYTES_MAX, USUAL_COMMIT_BYTES } from "../limits.js";

/**
 * Keeps the memory of a commit for the next one: fresh memory costs more than what is written into
 * it, because the kernel hands it out page by page.
 *
 * Buffers have one of a few sizes. Pages that nobody touches take no memory, but each buffer that was
 * outgrown would wait for a full collection.
 */
export class SpareMemory {
  readonly #spares: (Buffer | undefined)[] = SIZES.map(() => undefined);

  /** At least `bytes`, with anything in it; not from Node's pool, so its ArrayBuffer is its own. */
  take(bytes: number): Buffer {
    const place = SIZES.findIndex((size) => bytes <= size);
    if (place === -1) return Buffer.allocUnsafeSlow(bytes);
    const spare = this.#spares[place];
    this.#spares[place] = undefined;
    return spare ?? Buffer.allocUnsafeSlow(SIZES[place]!);
  }

  /** Gives memory back when nobody reads it any more. */
  give(memory: Buffer): void {
    const place = SIZES.indexOf(memory.length);
    if (place !== -1) this.#spares[place] = memory;
  }
}

const SIZES = [65_536, USUAL_COMMIT_BYTES, SPARE_MEMORY_BYTES_MAX];
