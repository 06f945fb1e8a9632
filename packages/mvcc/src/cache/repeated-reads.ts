import { repeatedReads } from "../limits.ts";

/**
 * The cache's admission policy, based on ids alone. A record is worth caching if it missed
 * recently, or if many records are being read again before the cache would have evicted them.
 *
 * That hit ratio comes from simulating, on a sample, a cache that admits everything. So it does not
 * depend on what the real cache admits.
 */
export class RepeatedReads {
  readonly #cacheBytes: number;
  readonly #sample: SampledCache;
  readonly #misses: RecentIds;
  /** The simulated cache's recent hit ratio, by bytes. */
  #hitRatio = 0;

  constructor(cacheBytes: number) {
    this.#cacheBytes = cacheBytes;
    this.#sample = new SampledCache(cacheBytes, cacheBytes);
    this.#misses = new RecentIds(repeatedReads.missSlots, cacheBytes);
  }

  /** Whether most of the bytes that were read lately would have been found. */
  get areMostHits(): boolean {
    return this.#hitRatio >= repeatedReads.mostShare;
  }

  /** @param bytes half of the cache's at most */
  noteRead(id: number, bytes: number): void {
    const weightBytes = this.#sample.weightOf(id, bytes);
    if (weightBytes === 0) return;
    const isRepeated = this.#sample.visit(id, weightBytes);
    const weight = weightBytes / (this.#cacheBytes * repeatedReads.averagedShare);
    this.#hitRatio += (Number(isRepeated) - this.#hitRatio) * weight;
  }

  /**
   * As `noteRead`, for a record that the real cache lacks. @returns whether caching it would pay
   */
  noteMiss(id: number, bytes: number): boolean {
    this.noteRead(id, bytes);
    if (this.#hitRatio >= repeatedReads.payingShare) return true;
    return this.#misses.visit(id, this.#sample.clockBytes);
  }
}

/** Simulates a cache on a sample of the ids. Larger records are more likely to be sampled. */
export class SampledCache {
  /** Bytes inserted into the simulated cache. This is the clock by which ids age. */
  clockBytes = 0;
  readonly #weightBytesMin: number;
  readonly #ids: RecentIds;

  /** @param lifeBytes the size of the simulated cache, which may exceed the real one's */
  constructor(cacheBytes: number, lifeBytes: number) {
    this.#weightBytesMin = cacheBytes / repeatedReads.samples;
    this.#ids = new RecentIds(repeatedReads.sampleSlots, lifeBytes);
  }

  /** The bytes that a record stands for; 0 if it is not in the sample. */
  weightOf(id: number, bytes: number): number {
    const weightBytes = Math.max(bytes, this.#weightBytesMin);
    return (mix(id) / 2 ** 32) * weightBytes < bytes ? weightBytes : 0;
  }

  /** Reads a record of the sample. @returns whether the simulated cache had it */
  visit(id: number, weightBytes: number): boolean {
    const isHit = this.#ids.visit(id, this.clockBytes);
    if (!isHit) this.clockBytes += weightBytes;
    return isHit;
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
