import type { FoundRevision } from "../found-revision.js";
import { type IndexEntry, KeyIndex } from "../key-index.js";
import type { Revision } from "../types.js";
import { asInteger } from "./as-integer.js";
import { DeletedRows } from "./deleted-rows.js";

/**
 * What the index knows of each key, by a handle, which is the key's number in the tree:
 *
 *     0 and above   the main revision of a key that was put once, at sub 0 and without a lease
 *     ~(4n)         row n, outside the heap: any other key with one revision
 *     ~(4n + 1)     object n: the KeyIndex of a key with a history
 *     ~(4n + 2)     deleted row n, outside the heap: a key with a tombstone, and one put at most
 *
 * So the collector sees only what was put again since the last compaction.
 */
export class EntryTable {
  readonly deleted = new DeletedRows();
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
    const { shortLife } = entry;
    if (shortLife !== undefined) return handleOf(this.deleted.addLife(shortLife), DELETED);
    if (entry.hasHistory) return this.addObject(entry);
    const handle = this.addAlone(entry, entry.lease);
    entry.detach();
    return handle;
  }

  /** As `add`, of a key that exists and has no other revision. Copies it. */
  addAlone({ main, sub, created, version }: FoundRevision, lease: bigint): number {
    if (created === main && version === 1 && sub === 0 && lease === 0n) return main;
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
    const handle = handleOf(row, ROW);
    this.setLease(handle, lease);
    return handle;
  }

  /**
   * Deletes a key that exists.
   * @param replaced takes the revision that was its newest
   * @returns its handle from now on
   */
  tombstone(handle: number, tombstone: Revision, replaced: FoundRevision): number {
    this.find(handle, Number.POSITIVE_INFINITY, replaced);
    const object = this.object(handle);
    if (object !== undefined) {
      object.tombstone(tombstone.main, tombstone.sub);
      return handle;
    }
    this.free(handle);
    return handleOf(this.deleted.add(replaced, tombstone), DELETED);
  }

  /** 0n is "none". */
  leaseOf(handle: number): bigint {
    if (handle >= 0 || isDeleted(handle)) return 0n;
    const number = numberOf(handle);
    if (isObject(handle)) return (this.#objects[number] as KeyIndex).lease;
    return this.#leases[number >> BLOCK_BITS]?.[number & ROW_MASK] ?? 0n;
  }

  /** Of a row or an object. */
  setLease(handle: number, lease: bigint): void {
    const number = numberOf(handle);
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
    // It may come from another index.
    entry.leaf = undefined;
    entry.handle = handleOf(place, OBJECT);
    return entry.handle;
  }

  /** The handle may stand for another key afterwards. */
  free(handle: number): void {
    if (handle >= 0) return;
    const number = numberOf(handle);
    if (isObject(handle)) {
      this.#objects[number] = this.#freeObject;
      this.#freeObject = number;
    } else if (isDeleted(handle)) this.deleted.free(number);
    else {
      this.#blocks[number >> BLOCK_BITS]![placeOf(number)] = this.#freeRow;
      this.#freeRow = number;
    }
  }

  isRow(handle: number): boolean {
    return handle < 0 && (~handle & KIND_MASK) === ROW;
  }

  isLive(handle: number): boolean {
    return this.object(handle)?.isLive ?? !isDeleted(handle);
  }

  /** Undefined for a key that has none. */
  deletedRowOf(handle: number): number | undefined {
    return isDeleted(handle) ? numberOf(handle) : undefined;
  }

  /** Undefined for a key that has none. */
  object(handle: number): KeyIndex | undefined {
    return isObject(handle) ? (this.#objects[numberOf(handle)] as KeyIndex) : undefined;
  }

  /** The key's object, or a new one that says the same as its handle and is not kept. */
  unpack(key: string, handle: number): KeyIndex {
    const kept = this.object(handle);
    if (kept !== undefined) return kept;
    if (isDeleted(handle)) return KeyIndex.ofEnded(key, this.deleted.lifeOf(numberOf(handle)));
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
    const number = numberOf(handle);
    if (isObject(handle)) return (this.#objects[number] as KeyIndex).find(at, into);
    if (isDeleted(handle)) return this.deleted.find(number, at, into);
    const block = this.#blocks[number >> BLOCK_BITS]!;
    const place = placeOf(number);
    if (block[place]! > at) return false;
    into.main = asInteger(block[place]!);
    into.sub = asInteger(block[place + 1]!);
    into.created = asInteger(block[place + 2]!);
    into.version = asInteger(block[place + 3]!);
    return true;
  }

  /** The result of `find`, usually without reading a row: rows are scattered in memory. */
  exists(handle: number, at: number): boolean {
    if (handle >= 0) return handle <= at;
    return (this.isRow(handle) && this.#newestOfRows <= at) || this.find(handle, at, this.#found);
  }

  /** False only if the key has no revision in `[from, to)`. */
  mayChangeIn(
    handle: number,
    { from, to }: { readonly from: number; readonly to: number },
  ): boolean {
    const object = this.object(handle);
    if (object !== undefined) return object.main >= from;
    if (isDeleted(handle)) return this.deleted.deletedAt(numberOf(handle)) >= from;
    if (handle < 0 && this.#newestOfRows < from) return false;
    return this.find(handle, to - 1, this.#found) && this.#found.main >= from;
  }

  /** A revision behind which the key was neither created nor deleted. */
  steadySince(handle: number): number {
    if (handle >= 0) return handle;
    if (isDeleted(handle)) return this.deleted.deletedAt(numberOf(handle));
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

const ROW = 0;
const OBJECT = 1;
const DELETED = 2;
const KIND_MASK = 3;

function handleOf(number: number, kind: typeof ROW | typeof OBJECT | typeof DELETED): number {
  return ~(4 * number + kind);
}

function numberOf(handle: number): number {
  return ~handle >> 2;
}

function isObject(handle: number): boolean {
  return handle < 0 && (~handle & KIND_MASK) === OBJECT;
}

function isDeleted(handle: number): boolean {
  return handle < 0 && (~handle & KIND_MASK) === DELETED;
}

function placeOf(row: number): number {
  return FIELDS * (row & ROW_MASK);
}
