/** About so many of the records that would fill the cache are followed. */
const SAMPLES = 1_024;
/** Eight slots a sample, so that few displace each other. */
const SLOT_BITS = 13;
/** The share is a moving average over this part of the cache's bytes: several pages of a list. */
const AVERAGED_SHARE = 1 / 2;
/** Source: keeping a record costs as much as reading it from lmdb, or a third of it from rocksdb. */
const PAYING_SHARE = 0.3;

/**
 * Tells whether caching would pay: whether records are read again before a cache of a given size
 * would have lost them. It follows the ids of a sample and no records, so its answer does not
 * depend on what the real cache admits. A record's chance to be in the sample grows with its size.
 */
export class RepeatedReads {
  readonly #cacheBytes: number;
  readonly #ids = new Float64Array(2 ** SLOT_BITS);
  /** For each id, the `#missedBytes` at which the cache would lose it. */
  readonly #lostAt = new Float64Array(2 ** SLOT_BITS);
  #missedBytes = 0;
  /** Of the bytes read lately, those that the cache would have had. */
  #share = 0;

  constructor(cacheBytes: number) {
    this.#cacheBytes = cacheBytes;
  }

  /**
   * Call for every read, from the cache or not.
   * @param bytes half of the cache's at most
   * @returns whether the record is likely to be read again in time
   */
  note(id: number, bytes: number): boolean {
    const hash = mix(id);
    const weightBytes = Math.max(bytes, this.#cacheBytes / SAMPLES);
    if ((hash / 2 ** 32) * weightBytes >= bytes) return this.#share >= PAYING_SHARE;
    const slot = hash % 2 ** SLOT_BITS;
    const isRepeated = this.#ids[slot] === id && this.#missedBytes <= this.#lostAt[slot]!;
    if (!isRepeated) {
      this.#ids[slot] = id;
      this.#lostAt[slot] = this.#missedBytes + this.#cacheBytes;
      this.#missedBytes += weightBytes;
    }
    const weight = weightBytes / (this.#cacheBytes * AVERAGED_SHARE);
    this.#share += (Number(isRepeated) - this.#share) * weight;
    return isRepeated || this.#share >= PAYING_SHARE;
  }
}

/** Unsigned; both its high and its low bits depend on all 32 low bits of the id. */
function mix(id: number): number {
  const product = Math.imul(id, 0x9e3779b1);
  const hash = Math.imul(product ^ (product >>> 15), 0x2c1b3c6d);
  return (hash ^ (hash >>> 13)) >>> 0;
}
