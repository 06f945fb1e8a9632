import type { Clock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import {
  COLD_READS_BLOCKS_MIN,
  COLD_READS_JUDGED_KEYS,
  COLD_READS_SAMPLE_INTERVAL_MS,
  COLD_READS_SAMPLE_PERIOD,
} from "../limits.ts";
import type { ReadAhead } from "./read-ahead.ts";

/** What `ColdReads` must know of the means of prefetching. */
export type DiskReads = Pick<ReadAhead, "diskReads" | "isPossible">;

/**
 * Detects whether a store's reads go to the disk. Only then does prefetching pay: for cached pages
 * it takes longer than the reads themselves.
 *
 *     in memory --one of the sampled reads came from the disk--> cold
 *               <--prefetching found nearly all in memory------
 */
export class ColdReads<Means extends DiskReads = ReadAhead> {
  readonly #readAhead: Means;
  readonly #clock: Pick<Clock, "nowMs">;
  #reads = 0;
  #nextSampleMs = Number.NEGATIVE_INFINITY;
  #isCold = false;
  /** Keys prefetched since the last decision, and the disk blocks read for them. */
  #keys = 0;
  #blocks = 0;

  constructor(readAhead: Means, clock: Pick<Clock, "nowMs"> = nodeClock) {
    this.#clock = clock;
    this.#readAhead = readAhead;
  }

  get isCold(): boolean {
    return this.#isCold;
  }

  /** Counts reads that can't be sampled one by one, so that a later read is sampled sooner. */
  skip(reads: number): void {
    this.#reads += reads;
  }

  /** Call before a read, and pass the result to `after`. Undefined unless the read is sampled. */
  before(): number | undefined {
    if (this.#isCold || ++this.#reads < COLD_READS_SAMPLE_PERIOD) return undefined;
    this.#reads = 0;
    const nowMs = this.#clock.nowMs();
    if (nowMs < this.#nextSampleMs) return undefined;
    this.#nextSampleMs = nowMs + COLD_READS_SAMPLE_INTERVAL_MS;
    return this.#readAhead.diskReads();
  }

  after(before: number | undefined): void {
    if (before === undefined) return;
    this.#isCold = this.#readAhead.diskReads() !== before && this.#readAhead.isPossible();
  }

  /**
   * Calls `walk` to prefetch for `keys` keys, if the store is cold.
   * @returns a promise if `walk` does
   */
  readAhead(keys: number, walk: (readAhead: Means) => unknown): Promise<void> | undefined {
    if (!this.#isCold) return undefined;
    const before = this.#readAhead.diskReads();
    const walked = walk(this.#readAhead);
    if (walked instanceof Promise) return walked.then(() => this.#judge({ keys, before }));
    this.#judge({ keys, before });
    return undefined;
  }

  #judge({ keys, before }: { readonly keys: number; readonly before: number }): void {
    this.#keys += keys;
    this.#blocks += this.#readAhead.diskReads() - before;
    if (this.#keys < COLD_READS_JUDGED_KEYS) return;
    this.#isCold = this.#blocks >= this.#keys * COLD_READS_BLOCKS_MIN;
    [this.#keys, this.#blocks] = [0, 0];
  }
}
