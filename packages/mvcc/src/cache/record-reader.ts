import type { RawKeyValue } from "@kvorum/api";
import type { Borrower, RecordStore } from "../buffer/record-store.ts";
import { MvccError } from "../error.ts";
import { failedRead } from "../failed-read.ts";
import { limits } from "../limits.ts";
import { copyOf, type RecordBytes } from "../record/record-arena.ts";
import type { Revision } from "../types.ts";
import { LatestRecords } from "./latest-records.ts";
import { RecentCommits } from "./recent-commits.ts";
import { RevisionCache } from "./revision-cache.ts";

/** Where the records that reads asked for came from. */
export interface CacheCounters {
  /** Found in the write buffer or a cache. */
  cacheHits: number;
  /** Read from the engine. */
  cacheMisses: number;
}

export interface RecordReaderOptions {
  /** For all caches together. */
  readonly cacheBytes: number;
  readonly isWatched: () => boolean;
  readonly counters: CacheCounters;
}

/**
 * Finds the record of a revision that the index names: write buffer, recent commits, revision cache,
 * engine. Newest records that are read alone have a cache of their own, `latest`.
 *
 * What is *borrowed* is valid until the next read or write of any store. A method that reads the
 * engine throws MvccError "UNREADABLE" if the record is missing or the engine fails. That also
 * fails the store.
 */
export class RecordReader {
  readonly latest: LatestRecords;
  readonly recent: RecentCommits;
  /** The limit of all caches together. */
  readonly bytesMax: number;
  readonly #cache: RevisionCache;
  readonly #records: RecordStore;
  readonly #counters: CacheCounters;

  constructor(records: RecordStore, { cacheBytes, isWatched, counters }: RecordReaderOptions) {
    this.#records = records;
    this.#counters = counters;
    this.bytesMax = cacheBytes;
    const { latestShare, recentShare } = limits;
    this.latest = new LatestRecords(cacheBytes * latestShare);
    this.recent = new RecentCommits(cacheBytes * recentShare, isWatched);
    this.#cache = new RevisionCache(cacheBytes * (1 - latestShare - recentShare));
    records.onSettled((generation) => this.recent.takeOver(generation));
  }

  get usedBytes(): number {
    return this.latest.usedBytes + this.recent.usedBytes + this.#cache.usedBytes;
  }

  /** The borrowed record, if it is in memory. */
  find(main: number, sub: number): RecordBytes | undefined {
    const held = this.#written(main, sub) ?? this.#cache.find(main, sub);
    if (held !== undefined) this.#counters.cacheHits++;
    return held;
  }

  /** Whether `find` would find the record. */
  holds({ main, sub }: Revision): boolean {
    return this.#cache.has(main, sub) || this.#written(main, sub) !== undefined;
  }

  /** Borrows a record that `find` lacks from the engine, and offers it to the cache. */
  fetch(main: number, sub: number): RawKeyValue {
    return this.#offered(main, sub, this.#stored(main, sub, BORROWER));
  }

  /** Like `fetch` for each, with one call of the engine. It must have `readsMany`. */
  fetchAll(missing: readonly Revision[]): RawKeyValue[] {
    try {
      const stored = this.#records.engineRecords(missing);
      return missing.map(({ main, sub }, i) =>
        this.#offered(main, sub, this.#required(main, sub, stored[i])),
      );
    } catch (cause) {
      throw failedRead(this.#records, cause);
    }
  }

  /** The borrowed record, wherever it is. */
  borrow(main: number, sub: number): RawKeyValue {
    const held = this.find(main, sub);
    return held?.bytes.subarray(held.start, held.end) ?? this.fetch(main, sub);
  }

  /**
   * Reads without caching: for a replaced record, or one that goes into `latest`.
   * @param caller unless it borrows, the bytes are its own
   */
  readOnce(main: number, sub: number, caller?: Borrower): RawKeyValue {
    const held = this.find(main, sub);
    if (held === undefined) return this.#stored(main, sub, caller);
    return caller?.borrows ? held.bytes.subarray(held.start, held.end) : copyOf(held);
  }

  /** Forgets what is only held to be quick. */
  clear(): void {
    this.latest.clear();
    this.recent.clear();
    this.#cache.clear();
  }

  #written(main: number, sub: number): RecordBytes | undefined {
    const buffered = this.#records.locateBuffered(main, sub);
    return buffered ?? this.recent.generationOf(main)?.locate(main, sub);
  }

  #offered(main: number, sub: number, record: RawKeyValue): RawKeyValue {
    const isCheap = record.length > limits.cheapRecordBytes && this.#records.hasCheapReads;
    if (isCheap) this.#cache.offerCheap(main, sub, record);
    else this.#cache.offer(main, sub, record);
    return record;
  }

  #stored(main: number, sub: number, caller?: Borrower): RawKeyValue {
    try {
      return this.#required(main, sub, this.#records.engineRecord(main, sub, caller));
    } catch (cause) {
      throw failedRead(this.#records, cause);
    }
  }

  #required(main: number, sub: number, stored: RawKeyValue | undefined): RawKeyValue {
    if (stored === undefined) {
      throw new MvccError("CORRUPT", `revision ${main}.${sub} is indexed but not stored`);
    }
    this.#counters.cacheMisses++;
    return stored;
  }
}

const BORROWER: Borrower = { borrows: true };
