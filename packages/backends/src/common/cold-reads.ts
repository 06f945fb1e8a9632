import {
  COLD_READS_BLOCKS_MIN,
  COLD_READS_JUDGED_KEYS,
  COLD_READS_SAMPLE_PERIOD,
} from "../limits.js";
import type { ReadAhead } from "./read-ahead.js";

/**
 * Knows whether the records that a store is asked for come from the disk. Only then does it pay to
 * read ahead: in memory that would take longer than the reads themselves.
 *
 *     in memory --one of the sampled reads came from the disk--> cold
 *               <--reading ahead found nearly all in memory----
 */
export class ColdReads {
  readonly #readAhead: ReadAhead;
  #reads = 0;
  #isCold = false;
  /** Keys that were read ahead for since the last judgement, and the blocks that came for them. */
  #keys = 0;
  #blocks = 0;

  constructor(readAhead: ReadAhead) {
    this.#readAhead = readAhead;
  }

  get isCold(): boolean {
    return this.#isCold;
  }

  /** Before a read. What it returns is for `after`; mostly undefined. */
  before(): number | undefined {
    if (this.#isCold || ++this.#reads < COLD_READS_SAMPLE_PERIOD) return undefined;
    this.#reads = 0;
    return this.#readAhead.diskReads();
  }

  after(before: number | undefined): void {
    if (before === undefined) return;
    this.#isCold = this.#readAhead.diskReads() !== before && this.#readAhead.isPossible();
  }

  /** Has `walk` read ahead for so many keys, if the store is cold. */
  readAhead(keys: number, walk: (readAhead: ReadAhead) => void): void {
    if (!this.#isCold) return;
    const before = this.#readAhead.diskReads();
    walk(this.#readAhead);
    this.#keys += keys;
    this.#blocks += this.#readAhead.diskReads() - before;
    if (this.#keys < COLD_READS_JUDGED_KEYS) return;
    this.#isCold = this.#blocks >= this.#keys * COLD_READS_BLOCKS_MIN;
    [this.#keys, this.#blocks] = [0, 0];
  }
}
