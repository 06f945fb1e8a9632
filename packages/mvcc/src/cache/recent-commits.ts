import type { WriteGeneration } from "../buffer/write-generation.ts";
import { cacheGrowth, limits } from "../limits.ts";

/**
 * The generations that were committed last, taken over whole so that caching a write costs nothing.
 * The oldest is evicted first. They serve watchers that fall behind or want old values. So few are
 * kept, unless a watcher has lately missed a revision that this cache could have held.
 */
export class RecentCommits {
  usedBytes = 0;
  readonly #bytesMax: number;
  readonly #isWatched: () => boolean;
  readonly #generations: WriteGeneration[] = [];
  /** How much the cache may hold while somebody watches. */
  #wantedBytes = 0;
  /** An estimate of the first revision that the cache would hold at its limit. */
  #reachableMain = Number.POSITIVE_INFINITY;

  constructor(bytesMax: number, isWatched: () => boolean) {
    this.#bytesMax = bytesMax;
    this.#isWatched = isWatched;
  }

  /** Owns the generation from now on. */
  takeOver(generation: WriteGeneration): void {
    if (generation.firstMain === undefined) {
      generation.release();
      return;
    }
    const generations = this.#generations;
    generations.push(generation);
    this.usedBytes += generation.bytes;
    const { endMain } = generation;
    const revisionsPerByte = (endMain - generations[0]!.firstMain!) / this.usedBytes;
    this.#reachableMain = endMain - revisionsPerByte * this.#bytesMax;
    const bytesMax = Math.max(
      this.#bytesMax * limits.unwatchedShare,
      this.#isWatched() ? this.#wantedBytes : 0,
    );
    this.#wantedBytes -= generation.bytes * cacheGrowth.recentDecayShare;
    while (this.usedBytes > bytesMax || generations.length > limits.recentGenerationsMax) {
      const dropped = generations.shift()!;
      this.usedBytes -= dropped.bytes;
      dropped.release();
    }
  }

  /** Forgets all records. */
  clear(): void {
    for (const generation of this.#generations.splice(0)) generation.release();
    this.usedBytes = 0;
    this.#wantedBytes = 0;
  }

  /** All generations in revision order, for a watcher that is at `main`. */
  allFor(main: number): readonly WriteGeneration[] {
    this.generationOf(main);
    return this.#generations;
  }

  /** The last one that starts at or before `main`. A miss that it could have held lets it grow. */
  generationOf(main: number): WriteGeneration | undefined {
    const generations = this.#generations;
    if (generations.length === 0 || main < generations[0]!.firstMain!) {
      if (main >= this.#reachableMain) this.#wantedBytes = this.#bytesMax;
      return undefined;
    }
    let low = 0;
    for (let high = generations.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1;
      if (generations[middle]!.firstMain! <= main) low = middle;
      else high = middle - 1;
    }
    return generations[low];
  }
}
