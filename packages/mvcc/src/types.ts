import type { RawKeyValue, RawList } from "@kvorum/api";
import type { MainRevision, TimeBudget } from "@kvorum/base";
import type { KeyRange } from "./key-index/packed/key-tree.ts";

/** `main` numbers the request that made the change, `sub` the change within it, from 0. */
export interface Revision {
  readonly main: MainRevision;
  readonly sub: number;
}

/** The revision that deleted a key. */
export interface Tombstone extends Revision {
  readonly key: string;
}

/** A redundant record that is not in the index. A compaction deletes it too. */
export interface StrayRecord {
  readonly main: number;
  readonly sub: number;
  readonly isTombstone: boolean;
}

/** One change of one key, as watchers see it. Shared by all watchers; never changed. */
export interface StoreEvent {
  readonly type: "put" | "delete";
  /** The key, one character a byte (`bytesToLatin1`). */
  readonly key: string;
  readonly revision: Revision;
  /** The KeyValue after the change; of a delete, one with only key and mod_revision set. */
  readonly kv: RawKeyValue;
  /** Its element of `WatchResponse.events` without prev_kv, if `kv` is a view of that. */
  readonly field?: Uint8Array | undefined;
  /** A put that created the key: such an event never has a previous KeyValue. */
  readonly isCreate: boolean;
}

/** All events of one main revision, in sub order; never empty. Some may be `PackedDeletions`. */
export interface RevisionEvents {
  readonly main: MainRevision;
  readonly events: readonly StoreEvent[];
  /** Only in `WatchSink.notify`: some that nobody `wants` are left out. */
  readonly isPartial?: true;
}

/** A part of the past events, in order, without the revisions that have no events. */
export interface PastEvents {
  readonly revisions: readonly RevisionEvents[];
  /** The first revision not looked at. */
  readonly next: MainRevision;
}

/** A key as of a revision. */
export interface KeyAt {
  readonly key: string;
  readonly main: MainRevision;
}

/** The KeyValues that some keys had at one revision, named now and read later. */
export interface UnreadKeyValues extends RawList {
  /**
   * @returns the length of its KeyValue; undefined, and nothing is added, when absent or compacted
   */
  addKey(key: string): number | undefined;
}

/**
 * What the watch hub asks of the store. Implemented by `Store`; the hub's tests use a fake.
 */
export interface WatchSource {
  readonly currentRevision: MainRevision;
  /** -1 when never compacted. */
  readonly compactRevision: MainRevision;
  /**
   * The events from `from` on: at most `revisionsMax` revisions (a revision is never split). Reads
   * the write buffers and the engine; resolves in a later turn.
   */
  pastEvents(from: MainRevision, revisionsMax: number): Promise<PastEvents>;
  /**
   * Like `pastEvents`, but synchronous, for one range, and bounded to about one response.
   * @returns undefined if the events are so dense that `pastEvents` is about as quick
   */
  pastEventsOf(range: KeyRange, from: MainRevision): PastEvents | undefined;
  /** The KeyValue of `key` as of `main`; undefined when absent or compacted. Synchronous. */
  keyValueAt(key: string, main: MainRevision): RawKeyValue | undefined;
  /** An empty list of KeyValues as of `main`. */
  unreadAt(main: MainRevision): UnreadKeyValues;
  /** Recent reads went to the disk, so `readAhead` pays. Cheap to call. */
  readonly isCold: boolean;
  /** The time slice of the store's long reads. Two would each see the other as load, and grow. */
  readonly timeBudget?: TimeBudget;
  /**
   * Prefetches, in one batch, what `keyValueAt` is about to be asked for. It is only a hint: absent
   * and compacted keys are harmless.
   * @throws BackendError when the engine has failed or is corrupt
   */
  readAhead(wanted: readonly KeyAt[]): void;
}

/** The store notifies this after each write transaction, synchronously and in revision order. */
export interface WatchSink {
  /** False while nobody watches. The store then calls `passed` instead of `notify`. */
  readonly isWatched: boolean;
  /** How many watchers were ever created. While it stays the same, no more keys become wanted. */
  readonly createdWatchers: number;
  /** Whether any watcher selects the key, wherever it stands among the revisions. */
  wants(key: string): boolean;
  /**
   * Optional before `notify` of the same events: does most of its work, and yields after about
   * `stepEvents` events. Watchers get nothing yet, and may come and go between the steps.
   */
  prepare(events: RevisionEvents, stepEvents: number): Iterator<void, void>;
  notify(events: RevisionEvents): void;
  /** A revision whose events nobody asked for. */
  passed(main: MainRevision): void;
  /** A snapshot replaced the store's content: every watcher must catch up from past events. */
  reset(): void;
}

/** Main revisions in a row, both ends included. */
export interface RevisionGap {
  readonly first: number;
  readonly last: number;
}
