import { apiError } from "@kvorum/api";
import { bytesToLatin1, type Clock, type MainRevision, type TimeBudget } from "@kvorum/base";
import type { RecordStore } from "./buffer/record-store.ts";
import type { CacheCounters, RecordReader } from "./cache/record-reader.ts";
import type { KeyRange } from "./key-index/packed/key-tree.ts";
import { keyAfter, type LiveEntry, type TreeIndex } from "./key-index/tree-index.ts";
import type { LeaseAttachments } from "./lease/lease-attachments.ts";
import type { Pins } from "./pins.ts";
import type { LargeReads } from "./read/large-reads.ts";
import type { RemainingKeyCounts } from "./read/remaining-key-counts.ts";
import type { BlockPool } from "./record/block-pool.ts";
import type { Slab } from "./record/slab.ts";
import type { RecordSum } from "./txn/record-sum.ts";
import type { Revision, StrayRecord, WatchSink } from "./types.ts";

/**
 * Counts for the metrics since the member started. A store that replaces another continues them.
 */
export interface StoreCounters extends CacheCounters {
  puts: number;
  /** Bytes of the keys and values put. */
  putBytes: number;
  /** Requests to delete, whatever they found, and the keys of revoked leases. */
  deletes: number;
  ranges: number;
  /** Transactions of several operations or comparisons; see `hasManyOperations`. */
  txns: number;
  /** Changes of keys told to the watch sink. */
  events: number;
  /** Records that compactions have deleted. */
  compactedRecords: number;
  /** When the last compaction ended, on the wall clock; 0 before the first. */
  lastCompactionMs: number;
}

export function noCounts(): StoreCounters {
  return {
    puts: 0,
    putBytes: 0,
    deletes: 0,
    ranges: 0,
    cacheHits: 0,
    cacheMisses: 0,
    txns: 0,
    events: 0,
    compactedRecords: 0,
    lastCompactionMs: 0,
  };
}

/** Told how long the store's longer work took, in milliseconds; for the metrics. */
export interface StoreTimings {
  /** A compaction's work on a piece of the index: other work waited for it. */
  indexCompactionPiece(tookMs: number): void;
  /** A compaction's work on a slice of the records: other work waited for it. */
  compactionSlice(tookMs: number): void;
  /** A whole compaction, with its pauses. */
  compaction(tookMs: number): void;
  /** A hash of the whole store. */
  hash(tookMs: number): void;
  /** A hash at a revision, unless a compaction had made it. */
  hashByRevision(tookMs: number): void;
}

/** A write that has made changes, and goes on in a later turn; see `SlicedWrite`. */
export interface PausedWrite {
  /** How many keys exist at the current revision. */
  readonly keysBefore: number;
  /** Called when it ends. */
  readonly waiters: (() => void)[];
}

/** A number of live keys, and the size of their newest records. */
export interface LiveCount {
  keys: number;
  bytes: number;
}

/** What a write tells `PrefixCounts`. */
export interface KeyCounter {
  removeReplaced(key: Uint8Array, entry: LiveEntry | undefined): readonly LiveCount[];
  deleted(key: string, last: Revision): void;
}

/** What the parts of one store share. Owned by `Store`; written only by it and its transactions. */
export interface StoreState {
  readonly index: TreeIndex;
  /** Stored records that the index doesn't know; those that a compaction deletes are taken out. */
  strays: readonly StrayRecord[];
  readonly records: RecordStore;
  readonly reader: RecordReader;
  readonly leases: LeaseAttachments;
  readonly watchSink: WatchSink | undefined;
  readonly clock: Clock;
  readonly pins: Pins;
  readonly remainingKeys: RemainingKeyCounts;
  readonly largeReads: LargeReads;
  /** The time budget that all long reads share. */
  readonly timeBudget: TimeBudget;
  /** Reads of single keys so far. */
  keyReads: number;
  /** The time that `readLatest` has spent on uncached records since `GatheredReads` last ran. */
  keyReadsMs: number;
  /** See `TxnLists`. */
  readonly txnListsBytesMax: number;
  /** For what watchers are told of puts. */
  readonly slab: Slab;
  /** For the records of responses. */
  readonly blocks: BlockPool;
  readonly counters: StoreCounters;
  readonly sum: RecordSum;
  readonly timings: StoreTimings | undefined;
  /** Undefined until somebody asks for them. */
  prefixCounts: KeyCounter | undefined;
  pausedWrite: PausedWrite | undefined;
  currentRevision: MainRevision;
  /** -1 when never compacted. */
  compactRevision: MainRevision;
}

/**
 * The revision that a read of `requested` sees; 0 and below mean the current one.
 * @throws ApiError futureRevision | compacted
 */
export function readableRevision(state: StoreState, requested: number, current: number): number {
  if (requested > current) throw apiError("futureRevision");
  const revision = requested <= 0 ? current : requested;
  if (revision < state.compactRevision) throw apiError("compacted");
  return revision;
}

/**
 * The keys that a request names by key and range_end, unless range_end is empty, which means one
 * key: "\0" means no upper bound, anything else the half-open range.
 */
export function toKeyRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  const isUnbounded = rangeEnd.length === 1 && rangeEnd[0] === 0;
  return { start: bytesToLatin1(key), end: isUnbounded ? undefined : bytesToLatin1(rangeEnd) };
}

/** As `toKeyRange`; an empty range_end gives the range of that one key. */
export function toKeyOrRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  const range = toKeyRange(key, rangeEnd);
  return rangeEnd.length === 0 ? { start: range.start, end: keyAfter(range.start) } : range;
}
