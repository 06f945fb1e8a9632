import {
  copyRevision,
  DELETED,
  emptyRevision,
  type FoundRevision,
  isCreation,
} from "../found-revision.ts";
import type { DeadRevisionSink } from "../revision-sinks.ts";
import { KeyRows } from "./key-rows.ts";
import { RevisionCursor } from "./revision-cursor.ts";
import { RevisionLists } from "./revision-lists.ts";
import { NO_SLOT } from "./slot-pool.ts";

/**
 * The index entry of each key, found by a handle, which is the key's value in the tree:
 *
 *     0 and above   the main revision of a key that was put once, at sub 0 and without a lease
 *     ~(2n)         row n of `KeyRows`, which names a list if the key has several revisions
 *     ~(2n + 1)     the same, and one of the revisions is a tombstone
 *
 * A key keeps its row until a compaction removes the key. No key has an object on the heap.
 */
export class EntryTable {
  readonly #rows = new KeyRows();
  readonly #lists = new RevisionLists();
  /** A key that has a row and no tombstone exists from this revision on, at the latest. */
  #rowsExistFrom = 0;
  readonly #cursor = new RevisionCursor();
  readonly #newest = emptyRevision();
  readonly #found = emptyRevision();

  /**
   * Gives a key its next revision, which is copied.
   * @param handle undefined for a key that has none yet
   * @param lease 0n is "none", as for every tombstone
   * @returns its handle from now on
   */
  add(handle: number | undefined, revision: Readonly<FoundRevision>, lease: bigint): number {
    const rows = this.#rows;
    if (handle === undefined && isCreation(revision) && revision.sub === 0 && lease === 0n) {
      return revision.main;
    }
    const isNewRow = handle === undefined || handle >= 0;
    const row = isNewRow ? rows.add() : rowOf(handle);
    if (isNewRow) this.#noteFirst(handle ?? revision.main);
    if (handle !== undefined) {
      const before = this.newest(handle);
      const list = rows.listOf(row);
      const grown = this.#lists.add(list || this.#lists.begin(before), before, revision);
      if (grown !== list) rows.setList(row, grown);
    }
    rows.write(row, revision);
    rows.setLease(row, lease);
    if (revision.created === DELETED) return ~(2 * row + 1);
    return isNewRow ? ~(2 * row) : handle;
  }

  /** Forgets a key that has no revision list. Its handle may stand for another key afterwards. */
  free(handle: number): void {
    if (handle >= 0) return;
    this.setLease(handle, 0n);
    this.#rows.free(rowOf(handle));
  }

  /** The key's last put or tombstone. The object is reused by the next use of the table. */
  newest(handle: number): Readonly<FoundRevision> {
    const newest = this.#newest;
    if (handle < 0) this.#rows.read(rowOf(handle), newest);
    else {
      newest.main = handle;
      newest.sub = 0;
      newest.created = handle;
      newest.version = 1;
    }
    return newest;
  }

  /** All revisions of the key. The cursor is reused by the next use of the table. */
  revisions(handle: number): RevisionCursor {
    if (!this.hasRevisionList(handle)) return this.#cursor.openAlone(this.newest(handle));
    return this.#lists.open(this.#rows.listOf(rowOf(handle)), this.#cursor);
  }

  /** Whether the key has more than one revision. */
  hasRevisionList(handle: number): boolean {
    return handle < 0 && this.#rows.listOf(rowOf(handle)) !== NO_SLOT;
  }

  hasTombstone(handle: number): boolean {
    return handle < 0 && (~handle & 1) === 1;
  }

  isLive(handle: number): boolean {
    return !this.hasTombstone(handle) || this.newest(handle).created !== DELETED;
  }

  /** 0n is "none". */
  leaseOf(handle: number): bigint {
    return handle >= 0 ? 0n : this.#rows.leaseOf(rowOf(handle));
  }

  /** Sets the lease of a key, which must have a row. */
  setLease(handle: number, lease: bigint): void {
    this.#rows.setLease(rowOf(handle), lease);
  }

  /** The revision that a read at `at` sees. @returns false when the key did not exist then */
  find(handle: number, at: number, into: FoundRevision): boolean {
    const newest = this.newest(handle);
    const seen = newest.main <= at ? newest : this.#lastUpTo(handle, at);
    if (seen.created === DELETED) return false;
    copyRevision(seen, into);
    return true;
  }

  /** The result of `find`, usually without reading a row: rows are scattered in memory. */
  exists(handle: number, at: number): boolean {
    if (handle >= 0) return handle <= at;
    if (!this.hasTombstone(handle) && this.#rowsExistFrom <= at) return true;
    return this.find(handle, at, this.#found);
  }

  /** A revision after which the key was neither created nor deleted. */
  steadySince(handle: number): number {
    if (handle >= 0) return handle;
    if (!this.hasTombstone(handle)) return this.#rowsExistFrom;
    const { main, created } = this.newest(handle);
    return created === DELETED ? main : created;
  }

  /**
   * The one revision that a hash at `at` counts for the key: that of `find`. As in etcd there is
   * none if the key was deleted at `at`, even where it was put again in the same revision.
   */
  keep(handle: number, at: number, into: FoundRevision): boolean {
    if (!this.find(handle, at, into)) return false;
    if (into.main < at) return true;
    const cursor = this.revisions(handle).skipTowards(at - 1);
    while (cursor.next() && cursor.main <= at) {
      if (cursor.isTombstone && cursor.main === at) return false;
    }
    return true;
  }

  /**
   * Compacts a key that has a tombstone; see `RevisionLists.compact`.
   * @returns its handle from now on; undefined if nothing is left of it
   */
  compactDeleted(handle: number, { at, dead }: IndexCompaction): number | undefined {
    const row = rowOf(handle);
    if (this.hasRevisionList(handle)) this.#compactRow(row, at, dead);
    const list = this.#rows.listOf(row);
    if (list !== NO_SLOT && this.#lists.tombstones(list) > 0) return handle;
    const first = this.revisions(handle);
    first.next();
    if (!first.isTombstone) {
      this.#noteFirst(first.main);
      return ~(2 * row);
    }
    if (first.main >= at) return handle;
    dead.add(first.main, first.sub, true);
    this.free(handle);
    return undefined;
  }

  /**
   * Compacts all revision lists, in steps between which the table may be used. No handle changes,
   * so `compactDeleted` must have seen the keys with a tombstone up to `at`.
   */
  *compact({ at, unitsMax, dead }: IndexCompaction): Generator<void, void, void> {
    const rows = this.#rows;
    const { end } = rows;
    let keys = 0;
    let stepEnd = dead.count + unitsMax;
    for (let row = rows.nextWithList(0); row < end; row = rows.nextWithList(row + 1)) {
      this.#compactRow(row, at, dead);
      if (++keys + dead.count < stepEnd) continue;
      yield;
      stepEnd = keys + dead.count + unitsMax;
    }
  }

  #compactRow(row: number, at: number, dead: DeadRevisionSink): void {
    this.#rows.setList(row, this.#lists.compact(this.#rows.listOf(row), at, dead));
  }

  /** The key's last revision up to `at`. Looks like a tombstone if there is none. */
  #lastUpTo(handle: number, at: number): FoundRevision {
    const last = this.#found;
    last.created = DELETED;
    const cursor = this.revisions(handle).skipTowards(at);
    while (cursor.next() && cursor.main <= at) copyRevision(cursor, last);
    return last;
  }

  #noteFirst(main: number): void {
    if (main > this.#rowsExistFrom) this.#rowsExistFrom = main;
  }
}

export interface IndexCompaction {
  readonly at: number;
  /** A step ends after about so many keys and dead revisions. */
  readonly unitsMax: number;
  /** Takes what is forgotten, the revisions of each key in ascending order. */
  readonly dead: DeadRevisionSink & { readonly count: number };
}

function rowOf(handle: number): number {
  return ~handle >> 1;
}
