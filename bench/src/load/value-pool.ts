import type { Prng } from "@kvorum/base";
import type { LoadOptions } from "./load-options.ts";

/** Values are windows into this much random data, so that no two near each other share a run. */
const POOL_BYTES = 1024 * 1024;
/** Its multiples cover the interval from 0 to 1 more evenly than random numbers do. */
const GOLDEN_RATIO = 0.6180339887498949;

/**
 * The values of a load. The first `entropy` of each is random and different in every put, the rest
 * is the same in all: 1 can't be compressed, 0.3 compresses as configuration and manifests do.
 */
export class ValuePool {
  readonly bytesMax: number;
  /** The bytes of all values that were written. */
  writtenBytes = 0;
  readonly #bytesMin: number;
  readonly #entropy: number;
  readonly #prng: Prng;
  readonly #pool: Buffer;
  readonly #fill: Buffer;

  constructor(
    options: Pick<LoadOptions, "valueBytes" | "valueRange" | "entropy"> & { readonly prng: Prng },
  ) {
    const { valueBytes, valueRange = [valueBytes, valueBytes] } = options;
    [this.#bytesMin, this.bytesMax] = valueRange;
    this.#entropy = options.entropy;
    this.#prng = options.prng;
    this.#pool = Buffer.allocUnsafe(POOL_BYTES + this.bytesMax + 3);
    for (let i = 0; i + 4 <= this.#pool.length; i += 4) {
      this.#pool.writeUInt32LE(options.prng.below(2 ** 32), i);
    }
    this.#fill = Buffer.alloc(this.bytesMax, "apiVersion: v1, kind: Pod; ");
  }

  /**
   * The size of every value of key `number`. It depends on nothing else, not even on the seed, so
   * any process can check a response's sizes, and overwrites don't change the size of the store.
   */
  bytesOf(number: number): number {
    const sizes = this.bytesMax - this.#bytesMin + 1;
    if (sizes === 1) return this.bytesMax;
    const turns = 0.5 + number * GOLDEN_RATIO;
    return this.#bytesMin + Math.floor((turns - Math.floor(turns)) * sizes);
  }

  /** Writes a value of `bytes` at `at`; returns the offset behind it. */
  write(into: Buffer, at: number, bytes: number): number {
    const from = this.#prng.below(POOL_BYTES);
    const randomBytes = Math.round(bytes * this.#entropy);
    this.#pool.copy(into, at, from, from + randomBytes);
    if (randomBytes < bytes) this.#fill.copy(into, at + randomBytes, 0, bytes - randomBytes);
    this.writtenBytes += bytes;
    return at + bytes;
  }
}
