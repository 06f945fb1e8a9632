import { assert } from "@kvorum/base";
import type { Tombstone } from "../types.ts";
import { DELETED, emptyRevision, type FoundRevision } from "./found-revision.ts";
import { censusOf, countKeys } from "./packed/count-keys.ts";
import { compactDeletedKeys, tombstonesBetween } from "./packed/deleted-keys.ts";
import type { EntryTable, IndexCompaction } from "./packed/entry-table.ts";
import { IndexFiller, type IndexParts } from "./packed/index-filler.ts";
import type { KeyLeaf } from "./packed/key-leaf.ts";
import type { KeyRange, KeyTree } from "./packed/key-tree.ts";
import type { RevisionCursor } from "./packed/revision-cursor.ts";
import type { ChangeSink } from "./revision-sinks.ts";

/** What a put replaced. The object is reused: read it before the next call. */
export interface PutOutcome {
  created: number;
  version: number;
  /** The lease that the key was attached to; 0n is "none". */
  previousLease: bigint;
  /** Undefined if the put created the key. */
  entry: LiveEntry | undefined;
}

/**
 * A handle that finds a key without a search, valid until the key is deleted. It is a negative
 * 32-bit handle of `EntryTable`. It may still claim a compacted tombstone, which is harmless.
 */
export type LiveEntry = number;

/**
 * Every key with its revisions, in key order (etcd's treeIndex). Keys are latin1 strings, one
 * character a byte, whose order is byte order.
 */
export class TreeIndex {
  readonly #tree: KeyTree;
  readonly #entries: EntryTable;
  #liveKeys: number;
  readonly #outcome: PutOutcome = { created: 0, version: 0, previousLease: 0n, entry: undefined };
  readonly #added = emptyRevision();

  /** Takes over the parts. */
  constructor({ tree, entries, liveKeys }: IndexParts = new IndexFiller().end()) {
    this.#tree = tree;
    this.#entries = entries;
    this.#liveKeys = liveKeys;
  }

  /** Keys that exist at the current revision. */
  get liveKeys(): number {
    return this.#liveKeys;
  }

  put(key: string, main: number, sub: number, lease: bigint): PutOutcome {
    const handle = this.#tree.get(key);
    const added = this.#addPut(handle, main, sub, lease);
    if (added !== handle) this.#tree.set(key, added);
    if (this.#outcome.entry === undefined) this.#addLive(this.#tree.leafOf(key), 1);
    return this.#outcome;
  }

  /** Like `put`, without a search. */
  putLive(entry: LiveEntry, main: number, sub: number, lease: bigint): PutOutcome {
    this.#addPut(entry, main, sub, lease);
    assert(this.#outcome.entry === entry, "an entry is not used after its key was deleted");
    return this.#outcome;
  }

  /** Deletes a key that exists. @returns the lease that it was attached to; 0n is "none" */
  tombstone(key: string, main: number, sub: number): bigint {
    const handle = this.#tree.get(key);
    assert(handle !== undefined, `a tombstone of an unknown key at revision ${main}`);
    const entries = this.#entries;
    assert(entries.isLive(handle), `a tombstone of a deleted key at revision ${main}`);
    const lease = entries.leaseOf(handle);
    this.#tree.set(key, this.#addTombstone(handle, main, sub));
    this.#deletedIn(this.#tree.leafOf(key));
    return lease;
  }

  /**
   * Deletes every live key of the range, in order and in one walk, at revision `main` with subs
   * from `firstSub` on. `visitor` gets each key and its lease (0n is "none"). The caller's
   * `replaced` is filled with the key's last revision before the delete. The index must not be used
   * meanwhile.
   * @param at.keysMax ends the walk after this many keys, deleted ones included
   * @returns where to go on, or undefined at the end
   */
  tombstoneRange(
    range: KeyRange,
    at: { readonly main: number; readonly firstSub: number; readonly keysMax?: number },
    replaced: FoundRevision,
    visitor: (key: string, lease: bigint) => void,
  ): string | undefined {
    const { main, keysMax = Number.POSITIVE_INFINITY } = at;
    let sub = at.firstSub;
    const entries = this.#entries;
    return this.#walk(range, keysMax, (leaf, i) => {
      const handle = leaf.valueAt(i);
      if (!entries.find(handle, main, replaced)) return;
      const lease = entries.leaseOf(handle);
      leaf.setValue(i, this.#addTombstone(handle, main, sub++));
      this.#deletedIn(leaf);
      visitor(leaf.keyAt(i), lease);
    });
  }

  /** What a read at `at` sees of the key. @returns false when it did not exist then */
  find(key: string, at: number, into: FoundRevision): boolean {
    const handle = this.#tree.get(key);
    return handle !== undefined && this.#entries.find(handle, at, into);
  }

  /** Like `find`, without a search. */
  findLive(entry: LiveEntry, at: number, into: FoundRevision): boolean {
    return this.#entries.find(entry, at, into);
  }

  /**
   * Calls `visitor` for each key of the range that existed at `at`, in order, until it returns
   * false. The tree must not be changed meanwhile. The caller's `found` is filled before each call.
   * `key()` builds the key's string on demand, only during that call; the key's bytes are at
   * `place` in `leaf`.
   */
  visit(
    range: KeyRange,
    at: number,
    found: FoundRevision,
    visitor: (key: () => string, leaf: KeyLeaf, place: number) => boolean,
  ): void {
    const entries = this.#entries;
    this.#tree.walk(range, (leaf, from, to) => {
      // In a queue, all deleted keys stay in front of the first live key until a compaction.
      if (leaf.census?.liveKeys === 0 && leaf.census.since <= at) return true;
      let i = from;
      let isEmpty = to - from === leaf.count;
      const key = (): string => leaf.keyAt(i);
      for (; i < to; i++) {
        if (!entries.find(leaf.valueAt(i), at, found)) continue;
        isEmpty = false;
        if (!visitor(key, leaf, i)) return false;
      }
      if (isEmpty) leaf.census ??= censusOf(leaf, entries);
      return true;
    });
  }

  /**
   * Counts the keys of the range that existed at `at`, looking at about `keysMax` keys.
   * @returns the count, and where to go on, or undefined at the end
   */
  count(range: KeyRange, at: number, keysMax: number): { count: number; next: string | undefined } {
    return countKeys(this.#tree, this.#entries, { range, at, keysMax });
  }

  /**
   * Counts the range's keys, deleted ones too, without looking at them. Stops counting once the
   * count exceeds `keysMax`.
   */
  sizeOf(range: KeyRange, keysMax: number): number {
    return this.#tree.sizeOf(range, keysMax);
  }

  /** Tells `sink` the revisions of the range's keys, key by key. */
  visitChanges(range: KeyRange, sink: ChangeSink): void {
    const entries = this.#entries;
    this.#tree.walk(range, (leaf, from, to) => {
      for (let i = from; i < to && !sink.isDone; i++) {
        const handle = leaf.valueAt(i);
        if (entries.newest(handle).main < sink.from) continue;
        const cursor = entries.revisions(handle).skipTowards(sink.from - 1);
        let key: string | undefined;
        while (cursor.next() && cursor.main < sink.to) {
          if (cursor.main < sink.from) continue;
          key ??= leaf.keyAt(i);
          sink.add(key, cursor.main, cursor.sub, cursor.isTombstone);
        }
      }
      return !sink.isDone;
    });
  }

  /**
   * Gives `visitor` each key of the range, deleted ones too, until it returns false. The cursor is
   * valid only during that call, and the index must not be used meanwhile.
   */
  visitRevisions(
    range: KeyRange,
    visitor: (key: string, revisions: RevisionCursor) => boolean,
  ): void {
    const entries = this.#entries;
    this.#tree.walk(range, (leaf, from, to) => {
      for (let i = from; i < to; i++) {
        if (!visitor(leaf.keyAt(i), entries.revisions(leaf.valueAt(i)))) return false;
      }
      return true;
    });
  }

  /** For a restore: `change` adds revisions of the key to the table, and returns its new handle. */
  change(key: string, change: (entries: EntryTable, handle: number | undefined) => number): void {
    const entries = this.#entries;
    const before = this.#tree.get(key);
    const wasLive = before !== undefined && entries.isLive(before);
    const handle = change(entries, before);
    this.#tree.set(key, handle);
    const leaf = this.#tree.leafOf(key);
    this.#addLive(leaf, Number(entries.isLive(handle)) - Number(wasLive));
    leaf.isMarked ||= entries.hasTombstone(handle);
  }

  /** The lease that a live key is attached to; 0n is "none". */
  leaseOf(key: string): bigint {
    return this.#entries.leaseOf(this.#tree.get(key)!);
  }

  isLive(key: string): boolean {
    const handle = this.#tree.get(key);
    return handle !== undefined && this.#entries.isLive(handle);
  }

  /**
   * Gives `visitor` the positions of up to `keysMax` keys from `from` on, in order, deleted ones
   * too. The visitor may change their leases, and nothing else.
   * @param isEnough asked after each key; true ends the visit early
   * @returns where to go on, or undefined at the end
   */
  visitPacked(
    from: string,
    keysMax: number,
    visitor: (leaf: KeyLeaf, i: number, entries: EntryTable) => void,
    isEnough?: () => boolean,
  ): string | undefined {
    const entries = this.#entries;
    const range = { start: from, end: undefined };
    return this.#walk(range, keysMax, (leaf, i) => visitor(leaf, i, entries), isEnough);
  }

  /**
   * Gives `visitor` the revision that a hash at `at` counts, if any, for up to `keysMax` keys of the
   * range; see `EntryTable.keep`. The object is reused.
   * @returns where to go on, or undefined at the end
   */
  visitKept(
    range: KeyRange,
    { at, keysMax }: { readonly at: number; readonly keysMax: number },
    visitor: (kept: FoundRevision) => void,
  ): string | undefined {
    const found = emptyRevision();
    return this.#walk(range, keysMax, (leaf, i) => {
      if (this.#entries.keep(leaf.valueAt(i), at, found)) visitor(found);
    });
  }

  /**
   * Forgets what a compaction drops; see `RevisionLists.compact`. It passes every leaf, but reads
   * only keys with a revision list or a tombstone. The index may be used between its steps.
   */
  *compact(compaction: IndexCompaction): Generator<void, void, void> {
    yield* compactDeletedKeys({ tree: this.#tree, entries: this.#entries }, compaction);
    yield* this.#entries.compact(compaction);
  }

  /**
   * Lists the tombstones above `above` that a compaction at `at` will drop, a few thousand at a
   * time. Call it before that compaction; an earlier one may run meanwhile.
   */
  deadTombstones(range: {
    readonly above: number;
    readonly at: number;
  }): Generator<readonly Tombstone[], void, void> {
    return tombstonesBetween({ tree: this.#tree, entries: this.#entries }, range);
  }

  /** Fills `#outcome`. @returns the key's handle from now on */
  #addPut(handle: number | undefined, main: number, sub: number, lease: bigint): number {
    const entries = this.#entries;
    const outcome = this.#outcome;
    const put = this.#added;
    const isUpdate = handle !== undefined && entries.find(handle, main, put);
    outcome.created = isUpdate ? put.created : main;
    outcome.version = isUpdate ? put.version + 1 : 1;
    outcome.previousLease = isUpdate ? entries.leaseOf(handle) : 0n;
    put.main = main;
    put.sub = sub;
    put.created = outcome.created;
    put.version = outcome.version;
    const added = entries.add(handle, put, lease);
    outcome.entry = isUpdate ? added : undefined;
    return added;
  }

  /** @returns the key's handle from now on */
  #addTombstone(handle: number, main: number, sub: number): number {
    return this.#entries.add(handle, { main, sub, created: DELETED, version: 0 }, 0n);
  }

  #deletedIn(leaf: KeyLeaf): void {
    this.#addLive(leaf, -1);
    leaf.isMarked = true;
  }

  /** Keys of the leaf were created or deleted. */
  #addLive(leaf: KeyLeaf, keys: number): void {
    this.#liveKeys += keys;
    leaf.census = undefined;
  }

  /** Visits up to `keysMax` keys, at least one. @returns where to go on, or undefined at the end */
  #walk(
    range: KeyRange,
    keysMax: number,
    visitor: (leaf: KeyLeaf, i: number) => void,
    isEnough?: () => boolean,
  ): string | undefined {
    let next: string | undefined;
    let left = Math.max(1, Math.ceil(keysMax));
    this.#tree.walk(range, (leaf, from, to) => {
      for (let i = from; i < to; i++) {
        visitor(leaf, i);
        if (--left > 0 && !isEnough?.()) continue;
        next = keyAfter(leaf.keyAt(i));
        return false;
      }
      return true;
    });
    return next;
  }
}

/** The smallest key above `key`. */
export function keyAfter(key: string): string {
  return `${key}\0`;
}
