import type { RawKeyValue } from "@kvorum/api";
import type { Borrower, RecordStore } from "../buffer/record-store.ts";
import { MvccError } from "../error.ts";
import { failedRead } from "../failed-read.ts";
import { limits } from "../limits.ts";
import type { Revision } from "../types.ts";
import { LatestRecords } from "./latest-records.ts";
import { ValueCache } from "./value-cache.ts";

/** Where the records that reads asked for came from. */
export interface CacheCounters {
  /** Found in the write buffer or a cache. */
  cacheHits: number;
  /** Read from the engine. */
  cacheMisses: number;
}

export interface RecordReaderOptions {
  /** For both caches together. */
  readonly cacheBytes: number;
  readonly isWatched: () => boolean;
  readonly counters: CacheCounters;
}

/**
 * Finds the record of a revision that the index names: active buffer, flushing buffer, value cache,
 * engine. Newest records that are read alone have a cache of their own, `latest`.
 */
export class RecordReader {
  readonly cache: ValueCache;
  readonly latest: LatestRecords;
  readonly #records: RecordStore;
  readonly #counters: CacheCounters;

  constructor(records: RecordStore, { cacheBytes, isWatched, counters }: RecordReaderOptions) {
    this.#records = records;
    this.#counters = counters;
    const { latestShare, recentShare } = limits;
    const readShare = 1 - latestShare - recentShare;
    this.latest = new LatestRecords(cacheBytes * latestShare);
    this.cache = new ValueCache({
      recentBytes: cacheBytes * recentShare,
      readBytes: cacheBytes * readShare,
      isWatched,
    });
    records.onSettled((generation) => this.cache.takeOver(generation));
  }

  /**
   * The stored bytes, never changed by anyone.
   * @param isScan see `ValueCache`
   * @throws MvccError "UNREADABLE" when it is missing or the engine fails, which fails the store
   */
  read(main: number, sub: number, isScan = false): RawKeyValue {
    return this.find(main, sub, isScan) ?? this.readMissing(main, sub, isScan);
  }

  /** The first half of `read`: the record if it is in memory. */
  find(main: number, sub: number, isScan: boolean): RawKeyValue | undefined {
    const held = this.#records.bufferedRecord(main, sub) ?? this.cache.get(main, sub, isScan);
    if (held !== undefined) this.#counters.cacheHits++;
    return held;
  }

  /** The second half of `read`, for a record that `find` lacks. */
  readMissing(main: number, sub: number, isScan: boolean): RawKeyValue {
    return this.cache.add(main, sub, this.#stored(main, sub), isScan);
  }

  /** Like `readMissing` for each, with one call of the engine; see `RecordList`. */
  readAllMissing(missing: readonly (Revision & { readonly isScan: boolean })[]): RawKeyValue[] {
    try {
      const stored = this.#records.engineRecords(missing);
      return missing.map(({ main, sub, isScan }, i) =>
        this.cache.add(main, sub, this.#required(main, sub, stored[i]), isScan),
      );
    } catch (cause) {
      throw failedRead(this.#records, cause);
    }
  }

  /** Like `read`, without caching: for a replaced record, or one that goes into `latest`. */
  readOnce(main: number, sub: number, caller?: Borrower): RawKeyValue {
    const held = this.#records.bufferedRecord(main, sub) ?? this.cache.peek(main, sub);
    if (held === undefined) return this.#stored(main, sub, caller);
    this.#counters.cacheHits++;
    return held;
  }

  /** Whether `read` would find the record without the engine. */
  holds({ main, sub }: Revision): boolean {
    return this.cache.has(main, sub) || this.#records.bufferedRecord(main, sub) !== undefined;
  }

  /** Forgets what is only held to be quick. */
  clear(): void {
    this.latest.clear();
    this.cache.clear();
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
