import type { WriteGeneration } from "../buffer/write-generation.ts";
import { cacheGrowth, limits } from "../limits.ts";
import { Slab } from "../record/slab.ts";
import { CacheGrowth } from "./cache-growth.ts";
import { RepeatedReads } from "./repeated-reads.ts";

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
 *   memory. They serve watchers that fall behind or want old values. So few are kept, unless a
 *   watcher has lately missed a revision that this part could have held.
 * - *read*: records that came from the engine, in two maps. A hit in the old map moves the record
 *   to the young map; when that is full, it replaces the old map. Like an LRU this keeps what is
 *   used, but has no list to relink on every read. Records share slabs, which spares the collector
 *   an ArrayBuffer for each. This part starts small; see `CacheGrowth`.
 *
 * Whatever *read* evicts is left to a full garbage collection. So scans and large records evict
 * others only while they are being read repeatedly, as when several clients list at once
 * (`RepeatedReads`). Otherwise they fill the cache once, and a scan larger than the cache finds
 * that part again. So that nothing stays forever, they get another map whenever the bytes refused
 * to them reach a multiple of this part's size.
 */
export class ValueCache {
  readonly #recentBytesMax: number;
  readonly #readBytesMax: number;
  readonly #isWatched: () => boolean;
  readonly #slab = new Slab();
  readonly #recent: WriteGeneration[] = [];
  #recentBytes = 0;
  /** How much *recent* may hold while somebody watches. */
  #recentWantedBytes = 0;
  /** An estimate of the first revision that *recent* would hold at its limit. */
  #reachableMain = Number.POSITIVE_INFINITY;
  readonly #growth: CacheGrowth;
  #young = new Map<number, Uint8Array>();
  #old = new Map<number, Uint8Array>();
  #youngBytes = 0;
  #oldBytes = 0;
  readonly #repeats: RepeatedReads;
  /** The young map also takes records that are unlikely to be read again. */
  #isOpenToAll = true;
  /** Bytes of such records that were refused since they last got a map. */
  #deniedBytes = 0;

  constructor({ recentBytes, readBytes, isWatched }: ValueCacheOptions) {
    this.#recentBytesMax = recentBytes;
    this.#readBytesMax = readBytes;
    this.#isWatched = isWatched;
    this.#repeats = new RepeatedReads(readBytes);
    this.#growth = new CacheGrowth(readBytes);
  }

  get usedBytes(): number {
    return this.#recentBytes + this.#youngBytes + this.#oldBytes;
  }

  /** Owns the generation from now on. */
  takeOver(generation: WriteGeneration): void {
    if (generation.firstMain === undefined) {
      generation.release();
      return;
    }
    this.#recent.push(generation);
    this.#recentBytes += generation.bytes;
    const { endMain } = generation;
    const revisionsPerByte = (endMain - this.#recent[0]!.firstMain!) / this.#recentBytes;
    this.#reachableMain = endMain - revisionsPerByte * this.#recentBytesMax;
    const bytesMax = Math.max(
      this.#recentBytesMax * limits.unwatchedShare,
      this.#isWatched() ? this.#recentWantedBytes : 0,
    );
    this.#recentWantedBytes -= generation.bytes * cacheGrowth.recentDecayShare;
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
    this.#recentWantedBytes = 0;
    this.#growth.reset();
    this.#young = new Map();
    this.#old = new Map();
    this.#youngBytes = 0;
    this.#oldBytes = 0;
    this.#isOpenToAll = true;
    this.#deniedBytes = 0;
  }

  /** The committed generations still held, in revision order, for a watcher that is at `main`. */
  recentFor(main: number): readonly WriteGeneration[] {
    this.#generationOf(main);
    return this.#recent;
  }

  /** @param isScan the record is one of many that are read once, in order */
  get(main: number, sub: number, isScan = false): Uint8Array | undefined {
    const recent = this.#generationOf(main)?.record(main, sub);
    if (recent !== undefined) return recent;
    const id = cacheId(main, sub);
    const young = this.#young.get(id);
    const record = young ?? this.#old.get(id);
    if (record === undefined) return undefined;
    if (needsRepeatedReads(record, isScan)) this.#repeats.noteRead(id, costOf(record));
    const moves = young === undefined && !isScan && this.#fits(costOf(record));
    return moves ? this.#insert(id, record) : record;
  }

  /** As `get`, without an effect on what is kept. */
  peek(main: number, sub: number): Uint8Array | undefined {
    const id = cacheId(main, sub);
    const recent = this.#generationOf(main)?.record(main, sub, true);
    return recent ?? this.#young.get(id) ?? this.#old.get(id);
  }

  /** Whether `get` would find it; copies nothing. */
  has(main: number, sub: number): boolean {
    const id = cacheId(main, sub);
    const isRecent = sub < (this.#generationOf(main)?.subCount(main) ?? 0);
    return isRecent || this.#young.has(id) || this.#old.has(id);
  }

  /**
   * Keeps a record that was read from the engine; the bytes must never change.
   * @returns the same bytes, in the cache's memory if they are kept
   */
  add(main: number, sub: number, record: Uint8Array, isScan = false): Uint8Array {
    const bytes = costOf(record);
    if (sub >= SUBS_CACHED || main >= MAINS_CACHED || bytes * 2 > this.#readBytesMax) return record;
    const id = cacheId(main, sub);
    this.#growth.noteMiss(id, bytes);
    const mayEvict = !needsRepeatedReads(record, isScan) || this.#repeats.noteMiss(id, bytes);
    if (!mayEvict && !this.#admitsAnyway(bytes)) return record;
    if (!this.#fits(bytes)) {
      this.#isOpenToAll = !mayEvict || this.#isFilling;
      this.#old = this.#young;
      this.#oldBytes = this.#youngBytes;
      this.#young = new Map();
      this.#youngBytes = 0;
    }
    return this.#insert(id, record);
  }

  /** A miss of a revision that *recent* could have held lets that part grow. */
  #generationOf(main: number): WriteGeneration | undefined {
    const recent = this.#recent;
    if (recent.length > 0 && main >= recent[0]!.firstMain!) return recent[lastFrom(recent, main)];
    if (main >= this.#reachableMain) this.#recentWantedBytes = this.#recentBytesMax;
    return undefined;
  }

  /** Whether to admit a record that is unlikely to be read again. Counts its bytes if refused. */
  #admitsAnyway(bytes: number): boolean {
    if (this.#isFilling || (this.#isOpenToAll && this.#fits(bytes))) return true;
    this.#deniedBytes += bytes;
    if (this.#deniedBytes < DENIED_FACTOR * this.#readBytesMax) return false;
    this.#deniedBytes = 0;
    this.#isOpenToAll = true;
    return true;
  }

  /** The cache is new or has grown, so that replacing the old map evicts little. */
  get #isFilling(): boolean {
    return this.#oldBytes * 4 < this.#growth.bytes;
  }

  /** Whether the bytes fit into the young map. Each map may hold half of the read cache. */
  #fits(bytes: number): boolean {
    return (this.#youngBytes + bytes) * 2 <= this.#growth.bytes;
  }

  #insert(id: number, record: Uint8Array): Uint8Array {
    const kept = this.#slab.keep(record);
    this.#young.set(id, kept);
    this.#youngBytes += costOf(record);
    return kept;
  }
}

function costOf({ length }: Uint8Array): number {
  return length + limits.recordOverheadBytes;
}

/** Whether keeping the record has to be justified by repeated reads. */
function needsRepeatedReads({ length }: Uint8Array, isScan: boolean): boolean {
  return isScan || length > limits.largeRecordBytes;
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
