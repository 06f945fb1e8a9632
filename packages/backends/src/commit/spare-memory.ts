import { SPARE_MEMORY_BYTES_MAX, USUAL_COMMIT_BYTES } from "../limits.js";

/**
 * Reuses a commit's buffer for the next commit. Fresh memory costs more than filling it, because
 * the kernel faults it in page by page.
 *
 * Buffers come in a few fixed sizes. Untouched pages take no memory, whereas each outgrown buffer
 * would wait for a full GC.
 */
export class SpareMemory {
  readonly #spares: (Buffer | undefined)[] = SIZES.map(() => undefined);

  /** At least `bytes`, uninitialized. Not from Node's pool, so it has its own ArrayBuffer. */
  take(bytes: number): Buffer {
    const slot = SIZES.findIndex((size) => bytes <= size);
    if (slot === -1) return Buffer.allocUnsafeSlow(bytes);
    const spare = this.#spares[slot];
    this.#spares[slot] = undefined;
    return spare ?? Buffer.allocUnsafeSlow(SIZES[slot]!);
  }

  /** Returns a buffer that is no longer in use. */
  give(memory: Buffer): void {
    const slot = SIZES.indexOf(memory.length);
    if (slot !== -1) this.#spares[slot] = memory;
  }
}

const SIZES = [65_536, USUAL_COMMIT_BYTES, SPARE_MEMORY_BYTES_MAX];
