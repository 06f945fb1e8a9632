import { limits } from "./limits.js";
import { Slab } from "./slab.js";
import type { WriteGeneration } from "./write-generation.js";

export interface ValueCacheOptions {
  readonly recentBytes: number;
  readonly readBytes: number;
  readonly isWatched: () => boolean;
}

/**
 * Records by revision, bounded in bytes. Two parts:
 *
 * - *recent*: the generations committed last, taken over whole so that caching a write costs
 *   nothing; the oldest is evicted first. A record read from them is copied, which doubles its
 *   memory. They serve watchers that fall behind, so few are kept while nobody watches.
 * - *read*: records that came from the engine, in two maps. A hit in the old map moves the record
 *   to the young map; when that is full, it replaces the old map. Like an LRU this keeps what is
 *   used, but has no list to relink on every read. Records share slabs, which spares the collector
 *   an ArrayBuffer for each.
 *
 * A long scan only fills free room in *read*. Otherwise scans larger than the cache would evict
 * each record just before they need it again. So that nothing stays forever, the bytes refused to
 * scans are counted, and the old map is dropped when they reach a multiple of this part's size.
 */
export class ValueCache {
  readonly #recentBytesMax: number;
  readonly #readBytesMax: number;
  readonly #isWatched: () => boolean;
  readonly #slab = new Slab();
  readonly #recent: WriteGeneration[] = [];
  #recentBytes = 0;
  #young = new Map<number, Uint8Array>();
  #old = new Map<number, Uint8Array>();
  #youngBytes = 0;
  /** Bytes that scans missed and had no room for since the last change of maps. */
  #deniedBytes = 0;

  constructor({ recentBytes, readBytes, isWatched }: ValueCacheOptions) {
    this.#recentBytesMax = recentBytes;
    this.#readBytesMax = readBytes;
    this.#isWatched = isWatched;
  }

  /** Owns the generation from now on. */
  takeOver(generation: WriteGeneration): void {
    if (generation.firstMain === undefined) {
      generation.release();
      return;
    }
    this.#recent.push(generation);
    this.#recentBytes += generation.bytes;
    const bytesMax = this.#recentBytesMax * (this.#isWatched() ? 1 : limits.unwatchedShare);
    while (this.#recentBytes > bytesMax || this.#recent.length > limits.recentGenerationsMax) {
      const dropped = this.#recent.shift()!;
      this.#recentBytes -= dropped.bytes;
      dropped.release();
    }
  }

  /** Forgets all records. */
  clear(): void {
    for (const generation of this.#recent) generation.release();
    this.#recent.length = 0;
    this.#recentBytes = 0;
    this.#young = new Map();
    this.#old = new Map();
    this.#youngBytes = 0;
    this.#deniedBytes = 0;
  }

  /** The committed generations still held, in revision order. */
  get recent(): readonly WriteGeneration[] {
    return this.#recent;
  }

  /** @param isScan the record is one of many that are read once, in order */
  get(main: number, sub: number, isScan = false): Uint8Array | undefined {
    const recent = this.#recent;
    if (recent.length !== 0 && main >= recent[0]!.firstMain!) {
      const record = recent[lastFrom(recent, main)]!.record(main, sub);
      if (record !== undefined) return record;
    }
    const id = cacheId(main, sub);
    const young = this.#young.get(id);
    if (young !== undefined) return young;
    const old = this.#old.get(id);
    return old === undefined || isScan ? old : this.#insert(id, old);
  }

  /**
   * Keeps a record that was read from the engine; the bytes must never change.
   * @returns the same bytes, in the cache's memory if they are kept
   */
  add(main: number, sub: number, record: Uint8Array, isScan = false): Uint8Array {
    if (sub >= SUBS_CACHED || main >= MAINS_CACHED) return record;
    return this.#insert(cacheId(main, sub), record, isScan);
  }

  #insert(id: number, record: Uint8Array, isScan = false): Uint8Array {
    const bytes = record.length + limits.recordOverheadBytes;
    // Each map may hold half of this part.
    if (bytes * 2 > this.#readBytesMax) return record;
    if ((this.#youngBytes + bytes) * 2 > this.#readBytesMax) {
      if (isScan && this.#old.size > 0 && this.#deniedBytes < DENIED_FACTOR * this.#readBytesMax) {
        this.#deniedBytes += bytes;
        return record;
      }
      this.#old = this.#young;
      this.#young = new Map();
      this.#youngBytes = 0;
      this.#deniedBytes = 0;
    }
    const kept = this.#slab.keep(record);
    this.#young.set(id, kept);
    this.#youngBytes += bytes;
    return kept;
  }
}

/**
 * Scans are denied up to this many times the read cache's size before they may evict half of it.
 */
const DENIED_FACTOR = 8;

/** Sub revisions and main revisions beyond these are rare and not cached; see `cacheId`. */
const SUBS_CACHED = 1_024;
const MAINS_CACHED = 2 ** 43;

/** One number for a revision: small and positive for the common sub 0, else negative. */
function cacheId(main: number, sub: number): number {
  if (sub === 0) return main;
  return sub < SUBS_CACHED && main < MAINS_CACHED ? -(main * SUBS_CACHED + sub) : 0;
}

/** The last generation that starts at or before `main`. */
function lastFrom(generations: readonly WriteGeneration[], main: number): number {
  let low = 0;
  let high = generations.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (generations[middle]!.firstMain! <= main) low = middle;
    else high = middle - 1;
  }
  return low;
}
