import type { Prng } from "@kvorum/base";

/** How a load chooses its keys. "zipfian" and "latest" are those of YCSB. */
export const DISTRIBUTIONS = ["uniform", "zipfian", "latest", "sequential"] as const;
export type Distribution = (typeof DISTRIBUTIONS)[number];

/** Chooses the first of `span` neighbouring keys among `count`, which may grow between calls. */
export type Picker = (prng: Prng, count: number, span: number) => number;

/** @param filled the keys at the start, among which the popular ones of "zipfian" stay */
export function pickerOf(distribution: Distribution | undefined, filled: number): Picker {
  let next = 0;
  let ranks = new Zipfian(distribution === "zipfian" ? SCRAMBLED_ITEMS : filled);
  const pickers: Record<Distribution, Picker> = {
    uniform: (prng, count, span) => prng.below(count - span + 1),
    zipfian: (prng, count, span) => Math.min(scramble(ranks.draw(prng)) % filled, count - span),
    latest(prng, count, span) {
      if (ranks.items !== count) ranks = new Zipfian(count);
      return Math.max(0, count - span - ranks.draw(prng));
    },
    sequential(_, count, span) {
      const first = next >= count ? 0 : Math.min(next, count - span);
      next = first + span;
      return first;
    },
  };
  return pickers[distribution ?? "uniform"];
}

/** YCSB's skew. */
const THETA = 0.99;
const ZETA_2 = 1 + 0.5 ** THETA;
/** Riemann's zeta function at THETA. */
const ZETA_OF_THETA = -99.423513;
/** YCSB draws its "zipfian" from this many items, whatever the store holds, and hashes the rank. */
const SCRAMBLED_ITEMS = 1e10;

/** The method of Gray et al., "Quickly Generating Billion-Record Synthetic Databases", as in YCSB. */
class Zipfian {
  readonly items: number;
  readonly #zeta: number;
  readonly #eta: number;

  constructor(items: number) {
    this.items = items;
    // The sum of 1 / i^THETA by the midpoint rule, since adding up millions of terms stalls a load.
    this.#zeta = ZETA_OF_THETA + (items + 0.5) ** (1 - THETA) / (1 - THETA);
    this.#eta = (1 - (2 / items) ** (1 - THETA)) / (1 - ZETA_2 / this.#zeta);
  }

  /** A rank from 0, the most frequent one. */
  draw(prng: Prng): number {
    const uniform = prng.float();
    if (uniform * this.#zeta < 1) return 0;
    if (uniform * this.#zeta < ZETA_2) return 1;
    const share = (this.#eta * (uniform - 1) + 1) ** (1 / (1 - THETA));
    return Math.min(this.items - 1, Math.floor(this.items * share));
  }
}

/** MurmurHash3's 32-bit finalizer. YCSB's 64-bit FNV would need BigInt in the generator's hot path. */
function scramble(rank: number): number {
  let hash = (rank + 1) ^ Math.floor(rank / 2 ** 32);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
