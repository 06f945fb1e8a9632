import type { Prng } from "@kvorum/base";

/** YCSB's skew. */
const THETA = 0.99;
const ZETA_2 = 1 + 0.5 ** THETA;

/** YCSB draws its "zipfian" from this many items, whatever the store holds, and hashes the rank. */
const SCRAMBLED_ITEMS = 1e10;
/** The sum of 1 / i^THETA over those. Source: ZETAN in YCSB's ScrambledZipfianGenerator. */
const SCRAMBLED_ZETA = 26.46902820178302;

/** YCSB's "zipfian": a few popular keys, scattered over the key space. Gives a number below `count`. */
export function scrambledZipfian(prng: Prng, count: number): number {
  return scramble(zipfianRank(prng, { items: SCRAMBLED_ITEMS, zeta: SCRAMBLED_ZETA })) % count;
}

/** YCSB's "latest": the newer a key, the more often it is drawn. */
export class Latest {
  #items = 0;
  #zeta = 0;

  /** A number below `count`, which may grow from call to call. */
  pick(prng: Prng, count: number): number {
    while (this.#items < count) this.#zeta += 1 / (++this.#items) ** THETA;
    return count - 1 - zipfianRank(prng, { items: count, zeta: this.#zeta });
  }
}

/**
 * A rank from 0, the most frequent one. The method is that of Gray et al., "Quickly Generating
 * Billion-Record Synthetic Databases", which YCSB uses.
 */
function zipfianRank(prng: Prng, { items, zeta }: { items: number; zeta: number }): number {
  const uniform = prng.float();
  if (uniform * zeta < 1) return 0;
  if (uniform * zeta < ZETA_2) return 1;
  const eta = (1 - (2 / items) ** (1 - THETA)) / (1 - ZETA_2 / zeta);
  return Math.min(items - 1, Math.floor(items * (eta * uniform - eta + 1) ** (1 / (1 - THETA))));
}

/** MurmurHash3's 32-bit finalizer. YCSB's 64-bit FNV would need BigInt in the generator's hot path. */
function scramble(rank: number): number {
  let hash = (rank + 1) ^ Math.floor(rank / 2 ** 32);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
