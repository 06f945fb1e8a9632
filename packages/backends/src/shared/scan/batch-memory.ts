/**
 * Buffers that a scan's reader has returned, for reuse by later batches of the same scan. A fresh
 * buffer per batch would count against the heap of the reader's thread, and make its garbage
 * collector mark the whole heap again and again.
 */
export class BatchMemory {
  readonly #spare: ArrayBuffer[] = [];

  /** Set if the reader also wants each batch as it is stored: the memory for those copies. */
  readonly sealed: BatchMemory | undefined;

  constructor(sealed?: BatchMemory) {
    this.sealed = sealed;
  }

  give(memory: readonly ArrayBuffer[]): void {
    this.#spare.push(...memory);
  }

  /** At least `bytes`, uninitialized. A returned buffer that is too small is dropped. */
  take(bytes: number): Buffer<ArrayBuffer> {
    const spare = this.#spare.pop();
    return spare === undefined || spare.byteLength < bytes
      ? Buffer.allocUnsafeSlow(bytes)
      : Buffer.from(spare);
  }
}
