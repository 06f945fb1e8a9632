import { cacheGrowth } from "../limits.ts";
import { SampledCache } from "./repeated-reads.ts";

/**
 * How much of its limit a cache may use. It starts small, and grows when it misses records that it
 * has seen before, since a larger cache would have had those. Records that are used only once don't
 * make it grow, and neither does a hot set that fits already.
 *
 * Rejected: growing with the real hits. A cache that is smaller than a repeated list has none.
 */
export class CacheGrowth {
  /** The cache's present size. It falls only with `reset`. */
  bytes = 0;
  readonly #bytesMin: number;
  readonly #bytesMax: number;
  readonly #seen: SampledCache;
  /** The size that the recent misses justify. */
  #earnedBytes = 0;

  constructor(bytesMax: number) {
    const { startBytes, startShare, rememberedFactor } = cacheGrowth;
    this.#bytesMin = Math.min(bytesMax, Math.max(startBytes, bytesMax * startShare));
    this.#bytesMax = bytesMax;
    this.#seen = new SampledCache(bytesMax, bytesMax * rememberedFactor);
    this.reset();
  }

  /** Call it for each record that the cache lacks and could hold. */
  noteMiss(id: number, bytes: number): void {
    if (this.bytes === this.#bytesMax) return;
    const weightBytes = this.#seen.weightOf(id, bytes);
    if (weightBytes === 0) return;
    const factor = this.#seen.visit(id, weightBytes) ? cacheGrowth.repeatFactor : -1;
    this.#earnedBytes = Math.max(this.#bytesMin, this.#earnedBytes + factor * weightBytes);
    this.bytes = Math.min(this.#bytesMax, Math.max(this.bytes, this.#earnedBytes));
  }

  /** Call it when the cache is emptied. */
  reset(): void {
    this.bytes = this.#bytesMin;
    this.#earnedBytes = this.#bytesMin;
  }
}
