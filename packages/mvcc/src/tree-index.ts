import { assert } from "@kvorum/base";
import type { ChangeSink, DeadRevisionSink } from "./ended-generation.js";
import type { FoundRevision } from "./found-revision.js";
import { type IndexEntry, KeyIndex, type Tombstone } from "./key-index.js";
import { censusOf, countKeys } from "./packed/count-keys.js";
import { deletedKeys } from "./packed/deleted-keys.js";
import type { EntryTable } from "./packed/entry-table.js";
import { IndexFiller, type IndexParts } from "./packed/index-filler.js";
import type { KeyLeaf } from "./packed/key-leaf.js";
import type { KeyRange, KeyTree } from "./packed/key-tree.js";

/** What a put replaced. The object is reused: read it before the next call. */
export interface PutOutcome {
  created: number;
  version: number;
  /** The lease that the key was attached to; 0n is "none". */
  previousLease: bigint;
  /** The key's object, unless the put created the key. Usable with `putLive` while it is live. */
  entry: KeyIndex | undefined;
}

/**
 * Every key with its revisions, in key order (etcd's treeIndex). Keys are latin1 strings, one
 * character a byte, whose order is byte order.
 */
export class TreeIndex {
  readonly #tree: KeyTree;
  readonly #entries: EntryTable;
  readonly #withHistory: KeyIndex[];
  #liveKeys: number;
  readonly #outcome: PutOutcome = { created: 0, version: 0, previousLease: 0n, entry: undefined };
  readonly #replaced: FoundRevision = { main: 0, sub: 0, created: 0, version: 0 };

  /** Takes over the parts. */
  constructor({ tree, entries, withHistory, liveKeys }: IndexParts = new IndexFiller().end()) {
    this.#tree = tree;
    this.#entries = entries;
    this.#withHistory = withHistory;
    this.#liveKeys = liveKeys;
  }

  /** Keys that exist at the current revision. */
  get liveKeys(): number {
    return this.#liveKeys;
  }

  put(key: string, main: number, sub: number, lease: bigint): PutOutcome {
    const handle = this.#tree.get(key);
    if (handle === undefined) {
      const isShort = sub === 0 && lease === 0n;
      const entry = isShort
        ? main
        : new KeyIndex(key, { main, sub, created: main, version: 1 }, lease);
      this.#tree.set(key, this.#entries.add(entry));
      return this.#creation(main);
    }
    const index = this.#objectOf(key, handle);
    if (!index.isLive) this.#addLive(this.#tree.leafOf(key), 1);
    return this.putLive(index, main, sub, lease);
  }

  /** Like `put` for a known entry, without a search. The entry is live, or is about to be. */
  putLive(entry: KeyIndex, main: number, sub: number, lease: bigint): PutOutcome {
    const outcome = this.#outcome;
    outcome.previousLease = entry.lease;
    entry.put(main, sub, lease);
    outcome.created = entry.created;
    outcome.version = entry.version;
    outcome.entry = entry;
    return outcome;
  }

  /** Deletes a key that exists. @returns the lease that it was attached to; 0n is "none" */
  tombstone(key: string, main: number, sub: number): bigint {
    const handle = this.#tree.get(key);
    assert(handle !== undefined, `a tombstone of an unknown key at revision ${main}`);
    const entries = this.#entries;
    assert(entries.isLive(handle), `a tombstone of a deleted key at revision ${main}`);
    const lease = entries.leaseOf(handle);
    this.#tree.set(key, entries.tombstone(handle, { main, sub }, this.#replaced));
    this.#deletedIn(this.#tree.leafOf(key));
    return lease;
  }

  /**
   * Deletes every live key of the range, in order and in one walk, at revision `main` with subs
   * from `firstSub` on. `visitor` gets each key and its lease (0n is "none"). The caller's
   * `replaced` is filled with the key's last revision before the delete. The index must not be used
   * meanwhile.
   */
  tombstoneRange(
    range: KeyRange,
    at: { readonly main: number; readonly firstSub: number },
    replaced: FoundRevision,
    visitor: (key: string, lease: bigint) => void,
  ): void {
    const { main } = at;
    let sub = at.firstSub;
    const entries = this.#entries;
    this.#walk(range, Number.POSITIVE_INFINITY, (leaf, i) => {
      const handle = leaf.valueAt(i);
      if (!entries.isLive(handle)) return;
      const lease = entries.leaseOf(handle);
      leaf.setValue(i, entries.tombstone(handle, { main, sub: sub++ }, replaced));
      this.#deletedIn(leaf);
      visitor(leaf.keyAt(i), lease);
    });
  }

  /** What a read at `at` sees of the key. @returns false when it did not exist then */
  find(key: string, at: number, into: FoundRevision): boolean {
    const handle = this.#tree.get(key);
    return handle !== undefined && this.#entries.find(handle, at, into);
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
        if (!entries.mayChangeIn(handle, sink)) continue;
        (entries.object(handle) ?? entries.unpack(leaf.keyAt(i), handle)).visitChanges(sink);
      }
      return !sink.isDone;
    });
  }

  /** Puts what `change` makes of the key's entry in its place; for a restore. */
  change(key: string, change: (entry: IndexEntry | undefined) => IndexEntry): void {
    const handle = this.#tree.get(key);
    const before = handle === undefined ? undefined : this.#entries.unpack(key, handle);
    const wasLive = before?.isLive ?? false;
    const entry = change(before);
    this.#addLive(this.#tree.leafOf(key), Number(isLiveEntry(entry)) - Number(wasLive));
    // An object that was changed in place keeps its handle, and is listed already.
    if (handle !== undefined && this.#entries.object(handle) === entry) return;
    if (handle !== undefined) this.#entries.free(handle);
    this.#tree.set(key, this.#add(entry));
    if (!isLiveEntry(entry)) this.#tree.leafOf(key).isMarked = true;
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

  /** The revision that a hash at `at` counts for the key; see `KeyIndex.keep`. */
  keep(key: string, at: number, into: FoundRevision): boolean {
    const handle = this.#tree.get(key);
    return handle !== undefined && this.#entries.keep(handle, at, into);
  }

  /**
   * Looks for any key with a revision to keep at `at`, in at most `keysMax` keys from `from` on.
   * @returns true: found one; false: none in the whole rest; a string: none so far, go on there
   */
  keepsAny(from: string, at: number, keysMax: number): boolean | string {
    const found: FoundRevision = { main: 0, sub: 0, created: 0, version: 0 };
    let isFound = false;
    const next = this.#walk({ start: from, end: undefined }, keysMax, (leaf, i) => {
      isFound ||= this.#entries.keep(leaf.valueAt(i), at, found);
    });
    return isFound || (next ?? false);
  }

  /**
   * Forgets what a compaction at `at` drops; see `KeyIndex.compact`. The cost depends on what has
   * changed since the last compaction, not on the number of live keys. Yields after about
   * `unitsMax` keys and dead revisions; the index may be used between steps.
   */
  *compact({ at, unitsMax, dead }: IndexCompaction): Generator<void, void, void> {
    // Deleted rows first, because a deleted key that is put again meanwhile becomes an object.
    const request = { upTo: at, keysMax: unitsMax / UNITS_OF_DELETED };
    for (const some of deletedKeys(this.#tree, this.#entries, request)) {
      for (const { key, row } of some) {
        if (this.#entries.deleted.compact(row, at, dead)) continue;
        this.#entries.deleted.free(row);
        this.#tree.delete(key);
      }
      yield;
    }
    const entries = this.#withHistory;
    const end = entries.length;
    let next = 0;
    let kept = 0;
    try {
      while (next < end) {
        const deadBefore = dead.count;
        for (let keys = 0; next < end && keys + dead.count - deadBefore < unitsMax; keys++) {
          const entry = entries[next++]!;
          if (this.#compactEntry(entry, at, dead)) entries[kept++] = entry;
        }
        if (next < end) yield;
      }
    } finally {
      // From `next` on are the entries that were not visited, and those added meanwhile.
      while (next < entries.length) entries[kept++] = entries[next++]!;
      entries.length = kept;
    }
  }

  /**
   * The tombstones above `above` that a compaction at `at` will forget, before it does. Yields after
   * some thousand keys or tombstones. An earlier compaction may go on meanwhile; then some may be told
   * twice.
   */
  *deadTombstones(range: {
    readonly above: number;
    readonly at: number;
  }): Generator<readonly Tombstone[], void, void> {
    const request = { upTo: range.at - 1, keysMax: TOMBSTONE_STEP_KEYS };
    for (const some of deletedKeys(this.#tree, this.#entries, request)) {
      yield some
        .map(({ key, row }) => ({ key, ...this.#entries.deleted.tombstoneOf(row) }))
        .filter(({ main }) => main > range.above);
    }
    const entries = this.#withHistory;
    // From the end, because a compaction moves the entries that it keeps towards the beginning.
    for (let end = entries.length; end > 0; ) {
      const found: Tombstone[] = [];
      const last = Math.max(0, end - TOMBSTONE_STEP_KEYS);
      while (end > last && found.length < TOMBSTONE_STEP_KEYS) {
        entries[--end]!.visitDeadTombstones(range, (tombstone) => found.push(tombstone));
      }
      yield found;
      end = Math.min(end, entries.length);
    }
  }

  /** @returns whether the entry still has history */
  #compactEntry(entry: KeyIndex, at: number, dead: DeadRevisionSink): boolean {
    const { key, leaf, handle } = entry;
    const isLeft = entry.compact(at, dead);
    if (isLeft && entry.hasHistory) return true;
    if (leaf !== undefined) this.#tree.lookAt(key, leaf, handle);
    // A cache may keep the object, but not a leaf that has left the tree.
    entry.leaf = undefined;
    this.#entries.free(this.#tree.get(key)!);
    if (isLeft) this.#tree.set(key, this.#entries.add(entry));
    else this.#tree.delete(key);
    return false;
  }

  /** @returns its handle */
  #add(entry: IndexEntry): number {
    const handle = this.#entries.add(entry);
    const object = this.#entries.object(handle);
    if (object !== undefined) this.#withHistory.push(object);
    return handle;
  }

  #deletedIn(leaf: KeyLeaf): void {
    this.#addLive(leaf, -1);
    leaf.isMarked = true;
  }

  /** Keys that stay in their leaf were deleted, or put again. */
  #addLive(leaf: KeyLeaf, keys: number): void {
    this.#liveKeys += keys;
    leaf.census = undefined;
  }

  #creation(main: number): PutOutcome {
    this.#liveKeys++;
    this.#outcome.created = main;
    this.#outcome.version = 1;
    this.#outcome.previousLease = 0n;
    this.#outcome.entry = undefined;
    return this.#outcome;
  }

  /** The key's object, which it gets if it has none; the caller then adds a revision. */
  #objectOf(key: string, handle: number): KeyIndex {
    const kept = this.#entries.object(handle);
    if (kept !== undefined) return kept;
    const index = this.#entries.unpack(key, handle);
    this.#entries.free(handle);
    this.#tree.set(key, this.#entries.addObject(index));
    index.leaf = this.#tree.leafOf(key);
    this.#withHistory.push(index);
    return index;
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

export interface IndexCompaction {
  readonly at: number;
  readonly unitsMax: number;
  /** Takes what is forgotten, the revisions of each key in ascending order. */
  readonly dead: DeadRevisionSink & { readonly count: number };
}

/** The smallest key above `key`. */
export function keyAfter(key: string): string {
  return `${key}\0`;
}

const TOMBSTONE_STEP_KEYS = 4_000;
/** The key, its put and its tombstone. */
const UNITS_OF_DELETED = 3;

function isLiveEntry(entry: IndexEntry): boolean {
  return typeof entry === "number" || entry.isLive;
}
