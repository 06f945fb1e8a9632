import { limits } from "../limits.ts";

/**
 * Reuses the memory of responses, in blocks whose sizes are powers of two. Fresh memory costs page
 * faults, and makes V8 collect garbage. A block that is not given back is left to the collector.
 */
export class BlockPool {
  /** The spare blocks of each size, by the size's exponent. */
  readonly #spare: Buffer[][] = Array.from({ length: EXPONENT_MAX + 1 }, () => []);
  #spareBytes = 0;

  /** At least `bytes` bytes, which are not zeroed. */
  take(bytes: number): Buffer {
    if (!isPooled(bytes)) return Buffer.allocUnsafe(bytes);
    const exponent = exponentOf(bytes);
    const block = this.#spare[exponent]!.pop();
    if (block === undefined) return Buffer.allocUnsafeSlow(1 << exponent);
    this.#spareBytes -= block.length;
    return block;
  }

  /** No view of the block may remain in use. */
  giveBack(block: Buffer): void {
    if (!isPooled(block.length)) return;
    this.#spare[exponentOf(block.length)]!.push(block);
    this.#spareBytes += block.length;
    while (this.#spareBytes > limits.spareBlockBytesMax) {
      // The size with the most spare bytes gives way, so that a past load doesn't keep the pool.
      const bytes = this.#spare.map(({ length }, exponent) => length * 2 ** exponent);
      this.#spareBytes -= this.#spare[bytes.indexOf(Math.max(...bytes))]!.pop()!.length;
    }
  }

  /** Drops all spare blocks. */
  clear(): void {
    for (const blocks of this.#spare) blocks.length = 0;
    this.#spareBytes = 0;
  }
}

/** The largest block holds the largest value that etcd accepts by default. */
const EXPONENT_MAX = 21;
/** Node's own pool is quicker for fewer bytes. */
const POOLED_BYTES_MIN = 2_048;

function isPooled(bytes: number): boolean {
  return bytes >= POOLED_BYTES_MIN && bytes <= 1 << EXPONENT_MAX;
}

function exponentOf(bytes: number): number {
  return 32 - Math.clz32(bytes - 1);
}
