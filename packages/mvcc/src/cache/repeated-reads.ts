import { repeatedReads } from "../limits.js";

/**
 * The cache's admission policy, based on ids alone. A record is worth caching if it missed
 * recently, or if many records are being read again before the cache would have evicted them.
 *
 * That hit ratio comes from simulating, on a sample, a cache that admits everything. So it does not
 * depend on what the real cache admits. Larger records are more likely to be sampled.
 */
export class RepeatedReads {
  readonly #cacheBytes: number;
  readonly #sample: RecentIds;
  readonly #misses: RecentIds;
  /** Bytes inserted into the simulated cache. This is the clock by which ids age. */
  #clockBytes = 0;
  /** The simulated cache's recent hit ratio, by bytes. */
  #hitRatio = 0;

  constructor(cacheBytes: number) {
    this.#cacheBytes = cacheBytes;
    this.#sample = new RecentIds(repeatedReads.sampleSlots, cacheBytes);
    this.#misses = new RecentIds(repeatedReads.missSlots, cacheBytes);
  }

  /** @param bytes half of the cache's at most */
  noteRead(id: number, bytes: number): void {
    const weightBytes = Math.max(bytes, this.#cacheBytes / repeatedReads.samples);
    if ((mix(id) / 2 ** 32) * weightBytes >= bytes) return;
    const isRepeated = this.#sample.visit(id, this.#clockBytes);
    if (!isRepeated) this.#clockBytes += weightBytes;
    const weight = weightBytes / (this.#cacheBytes * repeatedReads.averagedShare);
    this.#hitRatio += (Number(isRepeated) - this.#hitRatio) * weight;
  }

  /**
   * As `noteRead`, for a record that the real cache lacks. @returns whether caching it would pay
   */
  noteMiss(id: number, bytes: number): boolean {
    this.noteRead(id, bytes);
    return this.#hitRatio >= repeatedReads.payingShare || this.#misses.visit(id, this.#clockBytes);
  }
}

/** Remembers an id until it is too old, or another takes its slot. */
class RecentIds {
  /** For each slot an id, and when it is forgotten. */
  readonly #slots: Float64Array;
  readonly #mask: number;
  readonly #lifeBytes: number;

  /** @param count a power of two */
  constructor(count: number, lifeBytes: number) {
    this.#slots = new Float64Array(2 * count);
    this.#mask = count - 1;
    this.#lifeBytes = lifeBytes;
  }

  /** Adds the id. @returns true if it was present; its age is then not reset */
  visit(id: number, clockBytes: number): boolean {
    const at = 2 * (mix(id) & this.#mask);
    if (this.#slots[at] === id && clockBytes <= this.#slots[at + 1]!) return true;
    this.#slots[at] = id;
    this.#slots[at + 1] = clockBytes + this.#lifeBytes;
    return false;
  }
}

/** Unsigned; both its high and its low bits depend on all 32 low bits of the id. */
function mix(id: number): number {
  const product = Math.imul(id, 0x9e3779b1);
  const hash = Math.imul(product ^ (product >>> 15), 0x2c1b3c6d);
  return (hash ^ (hash >>> 13)) >>> 0;
}
