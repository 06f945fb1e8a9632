import type { FoundRevision } from "../found-revision.js";
import { type IndexEntry, KeyIndex } from "../key-index.js";
import { asInteger } from "./as-integer.js";

/**
 * What the index knows of each key, by a handle, which is the key's number in the tree:
 *
 *     0 and above   the main revision of a key that was put once, at sub 0 and without a lease
 *     ~(2n)         row n, outside the heap: any other key with one revision
 *     ~(2n + 1)     object n: the KeyIndex of a key with a history
 *
 * So the collector sees only what has changed since the last compaction.
 */
export class EntryTable {
  /** Rows of main, sub, creation and version. A free one begins with the number of the next. */
  readonly #blocks: Float64Array[] = [];
  /** Of the same rows; a block is made with its first lease. */
  readonly #leases: (BigInt64Array | undefined)[] = [];
  #rowCount = 0;
  #freeRow = NONE;
  /** No row has a higher main revision. */
  #newestOfRows = 0;
  /** A free place has the number of the next. */
  readonly #objects: (KeyIndex | number)[] = [];
  #freeObject = NONE;
  readonly #found: FoundRevision = { main: 0, sub: 0, created: 0, version: 0 };

  /** Keeps an entry in its smallest form; an object that is not kept is detached. */
  add(entry: IndexEntry): number {
    if (typeof entry === "number") return entry;
    if (entry.hasHistory) return this.addObject(entry);
    const handle = entry.single ?? this.#addRow(entry);
    entry.detach();
    return handle;
  }

  #addRow({ main, sub, created, version, lease }: KeyIndex): number {
    const isNew = this.#freeRow === NONE;
    const row = isNew ? this.#rowCount++ : this.#freeRow;
    this.#blocks[row >> BLOCK_BITS] ??= new Float64Array(FIELDS << BLOCK_BITS);
    const block = this.#blocks[row >> BLOCK_BITS]!;
    const at = placeOf(row);
    if (!isNew) this.#freeRow = asInteger(block[at]!);
    this.#newestOfRows = Math.max(this.#newestOfRows, main);
    block[at] = main;
    block[at + 1] = sub;
    block[at + 2] = created;
    block[at + 3] = version;
    this.setLease(~(2 * row), lease);
    return ~(2 * row);
  }

  /** 0n is "none". */
  leaseOf(handle: number): bigint {
    if (handle >= 0) return 0n;
    const number = ~handle >> 1;
    if (isObject(handle)) return (this.#objects[number] as KeyIndex).lease;
    return this.#leases[number >> BLOCK_BITS]?.[number & ROW_MASK] ?? 0n;
  }

  /** Of a row or an object. */
  setLease(handle: number, lease: bigint): void {
    const number = ~handle >> 1;
    if (isObject(handle)) {
      (this.#objects[number] as KeyIndex).lease = lease;
      return;
    }
    if (lease !== 0n) this.#leases[number >> BLOCK_BITS] ??= new BigInt64Array(1 << BLOCK_BITS);
    const block = this.#leases[number >> BLOCK_BITS];
    if (block !== undefined) block[number & ROW_MASK] = lease;
  }

  addObject(entry: KeyIndex): number {
    const isNew = this.#freeObject === NONE;
    const place = isNew ? this.#objects.length : this.#freeObject;
    if (!isNew) this.#freeObject = this.#objects[place] as number;
    this.#objects[place] = entry;
    return ~(2 * place + 1);
  }

  /** The handle may stand for another key afterwards. */
  free(handle: number): void {
    if (handle >= 0) return;
    const number = ~handle >> 1;
    if (isObject(handle)) {
      this.#objects[number] = this.#freeObject;
      this.#freeObject = number;
    } else {
      this.#blocks[number >> BLOCK_BITS]![placeOf(number)] = this.#freeRow;
      this.#freeRow = number;
    }
  }

  /** Undefined for a key that has none, which is live then. */
  object(handle: number): KeyIndex | undefined {
    return isObject(handle) ? (this.#objects[~handle >> 1] as KeyIndex) : undefined;
  }

  /** The key's object, or a new one that says the same as its handle and is not kept. */
  unpack(key: string, handle: number): KeyIndex {
    const kept = this.object(handle);
    if (kept !== undefined) return kept;
    this.find(handle, Number.POSITIVE_INFINITY, this.#found);
    return new KeyIndex(key, this.#found, this.leaseOf(handle));
  }

  /** As `KeyIndex.find`. */
  find(handle: number, at: number, into: FoundRevision): boolean {
    if (handle >= 0) {
      if (handle > at) return false;
      into.main = handle;
      into.sub = 0;
      into.created = handle;
      into.version = 1;
      return true;
    }
    const number = ~handle >> 1;
    if (isObject(handle)) return (this.#objects[number] as KeyIndex).find(at, into);
    const block = this.#blocks[number >> BLOCK_BITS]!;
    const place = placeOf(number);
    if (block[place]! > at) return false;
    into.main = asInteger(block[place]!);
    into.sub = asInteger(block[place + 1]!);
    into.created = asInteger(block[place + 2]!);
    into.version = asInteger(block[place + 3]!);
    return true;
  }

  /** What `find` returns. Mostly no row is read for it: these lie in no order. */
  exists(handle: number, at: number): boolean {
    if (handle >= 0) return handle <= at;
    return (!isObject(handle) && this.#newestOfRows <= at) || this.find(handle, at, this.#found);
  }

  /** False only if the key has no revision in `[from, to)`. */
  mayChangeIn(
    handle: number,
    { from, to }: { readonly from: number; readonly to: number },
  ): boolean {
    const object = this.object(handle);
    if (object !== undefined) return object.main >= from;
    if (handle < 0 && this.#newestOfRows < from) return false;
    return this.find(handle, to - 1, this.#found) && this.#found.main >= from;
  }

  /** A revision behind which the key was neither created nor deleted. */
  steadySince(handle: number): number {
    if (handle >= 0) return handle;
    const object = this.object(handle);
    if (object === undefined) return this.#newestOfRows;
    return object.isLive ? object.created : object.main;
  }

  /** As `KeyIndex.keep`. */
  keep(handle: number, at: number, into: FoundRevision): boolean {
    return this.object(handle)?.keep(at, into) ?? this.find(handle, at, into);
  }
}

const NONE = -1;
const FIELDS = 4;
/** 2,048 rows: 64 KiB. */
const BLOCK_BITS = 11;
const ROW_MASK = (1 << BLOCK_BITS) - 1;

function isObject(handle: number): boolean {
  return handle < 0 && (~handle & 1) === 1;
}

function placeOf(row: number): number {
  return FIELDS * (row & ROW_MASK);
}
