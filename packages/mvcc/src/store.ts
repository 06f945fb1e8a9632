import {
  apiError,
  etcdserverpb,
  type RawDeleteRangeResponse,
  type RawKeyValue,
  type RawPutResponse,
  type RawRangeResponse,
  type RawTxnResponse,
  type WriteConsumer,
} from "@kvorum/api";
import { type MainRevision, progressLines, TimeBudget } from "@kvorum/base";
import { RecordReader } from "./cache/record-reader.ts";
import { type Compaction, Compactor } from "./compaction/compactor.ts";
import { type HashCaller, Hasher, type Hashes, type RevisionHash } from "./compaction/hasher.ts";
import { type HistorySizes, measureHistory } from "./compaction/history-sizes.ts";
import { EventReader } from "./events/event-reader.ts";
import { readIndexedEvents } from "./events/indexed-events.ts";
import { type KeyVersions, type KeyVersionsQuery, readKeyVersions } from "./events/key-versions.ts";
import { emptyRevision } from "./key-index/found-revision.ts";
import type { KeyRange } from "./key-index/packed/key-tree.ts";
import { limits } from "./limits.ts";
import { Pins } from "./pins.ts";
import { type DeferredRead, type GatheredRead, GatheredReads } from "./read/gathered-reads.ts";
import { type KeySizesVisitor, visitKeySizes } from "./read/key-sizes.ts";
import { LargeReads } from "./read/large-reads.ts";
import { prefetchKeys } from "./read/prefetch.ts";
import { rangeInChunks } from "./read/range.ts";
import { type RangeChunk, rangeChunks } from "./read/range-stream.ts";
import { type LatestRecord, readLatest, sizeOfLatest } from "./read/read-latest.ts";
import { RecordList } from "./read/record-list.ts";
import { RemainingKeyCounts } from "./read/remaining-key-counts.ts";
import { type RangeReader, readAtOnce, readInTimeSlices } from "./read/time-slices.ts";
import { BlockPool } from "./record/block-pool.ts";
import { Slab } from "./record/slab.ts";
import { Checkpointer } from "./recovery/checkpoint/checkpointer.ts";
import { type RestoredStore, restoreStore } from "./recovery/restore.ts";
import type { StoreOptions } from "./store-options.ts";
import {
  noCounts,
  readableRevision,
  type StoreCounters,
  type StoreState,
  toKeyOrRange,
} from "./store-state.ts";
import { KeysDeletion, RangeDeletion } from "./txn/deletions.ts";
import { RecordSum } from "./txn/record-sum.ts";
import { SlicedWrite } from "./txn/sliced-write.ts";
import { TxnApply } from "./txn/txn-apply.ts";
import { TxnRead } from "./txn/txn-read.ts";
import { checkPut, WriteTransaction } from "./txn/write-transaction.ts";
import type { KeyAt, PastEvents, UnreadKeyValues, WatchSource } from "./types.ts";
import { PrefixCounts } from "./usage/prefix-counts.ts";

export interface StoreStat extends Readonly<StoreCounters> {
  /** Keys that exist at the current revision. */
  readonly keys: number;
  readonly currentRevision: MainRevision;
  /** The newest revision that the engine has committed; later ones are in the write buffer. */
  readonly committedRevision: MainRevision;
  readonly compactRevision: MainRevision;
  readonly isCompacting: boolean;
}

/**
 * The multi-version store: keys, revisions, transactions, compaction (etcd's mvcc). Writes are
 * serial; each write that changes anything creates one main revision. A write that can be long has a
 * second method, which begins a `SlicedWrite`.
 *
 * Request objects and their bytes are borrowed for the call. Responses hold stored bytes, which
 * must not be modified, and the list of a long response is read as it is consumed. If `consumer` is
 * false, a write's response omits ranges and old values: most members apply a write with no client
 * waiting.
 */
export class Store implements WatchSource {
  readonly #state: StoreState;
  readonly #compactor: Compactor;
  readonly #hasher: Hasher;
  readonly #gathered: GatheredReads;
  readonly #eventReader: EventReader;
  readonly #checkpointer: Checkpointer | undefined;
  readonly #onScanError: StoreOptions["onScanError"];
  #prefixCounts: PrefixCounts | undefined;

  /** Rebuilds the index from the engine and resumes a compaction that was cut short. */
  static async open(options: StoreOptions): Promise<Store> {
    const { backend: records, clock, leases, checkpoints, log, onGap, signal } = options;
    const onProgress = progressLines(clock, "records", (fields) =>
      log?.("reading of the store in progress", fields),
    );
    const restoring = { records, leases, checkpoints, log, onGap, signal, onProgress };
    const restored = await restoreStore(restoring);
    const { txnListsBytesMax = Number.POSITIVE_INFINITY } = options;
    const counters = options.counters ?? noCounts();
    const state: StoreState = {
      index: restored.index,
      strays: restored.strays,
      records,
      reader: new RecordReader(records, {
        cacheBytes: options.valueCacheBytes ?? limits.valueCacheBytes,
        isWatched: () => state.watchSink?.isWatched ?? false,
        counters,
      }),
      leases,
      watchSink: options.watchSink,
      clock,
      pins: new Pins(clock),
      remainingKeys: new RemainingKeyCounts(restored.index),
      timeBudget: new TimeBudget(clock, () => state.currentRevision + state.keyReads),
      keyReads: 0,
      keyReadsMs: 0,
      largeReads: new LargeReads(txnListsBytesMax * limits.largeReadShare, clock),
      txnListsBytesMax,
      slab: new Slab(),
      blocks: new BlockPool(),
      counters,
      sum: options.sum ?? new RecordSum(),
      timings: options.timings,
      prefixCounts: undefined,
      pausedWrite: undefined,
      currentRevision: restored.currentRevision,
      compactRevision: restored.compactRevision,
    };
    const store = new Store(options, state, restored);
    const checkpointRevision = restored.checkpoint?.deltaEnd.revision;
    options.log?.("kvstore restored", {
      "current-rev": restored.currentRevision,
      ...(checkpointRevision === undefined ? {} : { "checkpoint-rev": checkpointRevision }),
    });
    if (restored.resumeCompactionAt !== -1) store.#compactor.resume(restored.resumeCompactionAt);
    return store;
  }

  private constructor(options: StoreOptions, state: StoreState, restored: RestoredStore) {
    this.#state = state;
    this.#onScanError = options.onScanError;
    this.#checkpointer =
      options.checkpoints === undefined
        ? undefined
        : new Checkpointer(state, {
            checkpoints: options.checkpoints,
            loaded: restored.checkpoint,
            isPossible: () => state.strays.length === 0 && !restored.hasLostLeases,
            isCompacting: () => this.#compactor.isRunning,
            onScanError: options.onScanError,
            log: options.log,
          });
    this.#hasher = new Hasher(state, options.log);
    this.#gathered = new GatheredReads(state);
    this.#eventReader = new EventReader(state);
    this.#compactor = new Compactor(state, {
      batchLimit: options.compactionBatchLimit ?? limits.compactionBatchLimit,
      sleepMs: options.compactionSleepMs ?? limits.compactionSleepMs,
      isHashWanted: options.hashesCompactions ?? false,
      checkpoints: this.#checkpointer,
      onHash: (hash) => this.#hasher.store(hash),
      onScanError: options.onScanError,
      log: options.log,
    });
  }

  /** Whoever asks for one chunk or batch after the other should wait for its `soon` in between. */
  get timeBudget(): TimeBudget {
    return this.#state.timeBudget;
  }

  get currentRevision(): MainRevision {
    return this.#state.currentRevision;
  }

  /** -1 when never compacted. */
  get compactRevision(): MainRevision {
    return this.#state.compactRevision;
  }

  /**
   * A read at one revision. Synchronous up to about a thousand quick records, or fewer if the reader
   * `sharesTurns`; else it goes on over several turns, its revision pinned, and then `request` is
   * borrowed until the promise settles.
   * @param reader consumes the response; without one, all records are read ahead
   * @throws ApiError futureRevision | compacted
   */
  range(
    request: etcdserverpb.RangeRequest,
    reader?: RangeReader,
  ): RawRangeResponse | Promise<RawRangeResponse> {
    const { currentRevision, counters } = this.#state;
    const at = readableRevision(this.#state, request.revision, currentRevision);
    const read = rangeInChunks(
      this.#state,
      request,
      { at, headerRevision: currentRevision },
      reader,
    );
    // A read that is given up may be made again.
    if (!(read instanceof Promise && reader?.cancelled)) counters.ranges++;
    return read;
  }

  /**
   * As `range` of one key at the current revision, with no other field set: the record is put into
   * `into`. @returns false when the key does not exist
   */
  readLatest(
    key: { readonly bytes: Uint8Array; readonly start: number; readonly end: number },
    into: LatestRecord,
  ): boolean {
    return readLatest(this.#state, key, into);
  }

  /** About the size of the record that `readLatest` would find; 0 if the key does not exist. */
  sizeOfLatest(key: Parameters<typeof sizeOfLatest>[1]): number {
    return sizeOfLatest(this.#state, key);
  }

  /**
   * Before `readLatest`: queues a read that would block the event loop, and calls it back later.
   * @returns false when it should be made at once
   */
  gather(read: GatheredRead): boolean {
    return this.#gathered.add(read);
  }

  /** As `gather`, before `range`. Only a single key waits, and only for the disk. */
  gatherRange(read: DeferredRead, value: etcdserverpb.RangeRequest): boolean {
    if (!this.isCold) return false;
    const success = [{ request: { $case: "requestRange", value } } as const];
    return this.#gathered.addTxn(read, { compare: [], success, failure: [] });
  }

  /** As `gatherRange`, before `readTxn`. */
  gatherTxn(read: DeferredRead, request: etcdserverpb.TxnRequest): boolean {
    return this.isCold && this.#gathered.addTxn(read, request);
  }

  /**
   * The chunks of a RangeStream, pulled one by one, all at one revision, which stays pinned until
   * the generator ends. A compaction, or `close`, waits for that at most `limits.revocablePinMs`.
   * @param requestBytesMax --max-request-bytes, the size that chunks aim at
   * @param reader may shorten each chunk, or put it off
   * @throws ApiError streamSortUnsupported | streamFilterUnsupported | futureRevision | compacted,
   *   at the first pull; compacted | timeout at the next one after that wait
   */
  rangeChunks(
    request: etcdserverpb.RangeRequest,
    requestBytesMax: number,
    reader?: RangeReader,
  ): Generator<RangeChunk, void, void> {
    return rangeChunks(this.#state, request, requestBytesMax, reader);
  }

  /** @throws ApiError leaseNotFound | keyNotFound, with nothing changed */
  put(request: etcdserverpb.PutRequest, consumer?: WriteConsumer): RawPutResponse {
    checkPut(this.#state, request);
    const transaction = new WriteTransaction(this.#state, consumer);
    const response = transaction.put(request);
    transaction.end();
    return response;
  }

  deleteRange(
    request: etcdserverpb.DeleteRangeRequest,
    consumer?: WriteConsumer,
  ): RawDeleteRangeResponse {
    return this.beginDeleteRange(request, consumer).end();
  }

  /** As `deleteRange`. `request` is borrowed until the write ends. */
  beginDeleteRange(
    request: etcdserverpb.DeleteRangeRequest,
    consumer?: WriteConsumer,
  ): SlicedWrite<RawDeleteRangeResponse> {
    const state = this.#state;
    const transaction = new WriteTransaction(state, consumer);
    return new SlicedWrite(state, transaction, new RangeDeletion(state, transaction, request));
  }

  /**
   * Compares, then the chosen branch, as one revision.
   * @throws ApiError futureRevision | compacted | leaseNotFound | keyNotFound, with nothing changed
   */
  txn(request: etcdserverpb.TxnRequest, consumer?: WriteConsumer): RawTxnResponse {
    return this.beginTxn(request, consumer).end();
  }

  /** As `txn`. `request` is borrowed until the write ends. */
  beginTxn(
    request: etcdserverpb.TxnRequest,
    consumer?: WriteConsumer,
  ): SlicedWrite<RawTxnResponse> {
    const state = this.#state;
    const transaction = new WriteTransaction(state, consumer);
    return new SlicedWrite(state, transaction, new TxnApply(state, transaction, request));
  }

  /**
   * A transaction of ranges only, read at the current revision.
   * @param reader with one, a long transaction goes on over several turns, as a `range` does, and
   *   `request` is borrowed until the promise settles
   * @throws ApiError futureRevision | compacted
   */
  readTxn(request: etcdserverpb.TxnRequest): RawTxnResponse;
  readTxn(
    request: etcdserverpb.TxnRequest,
    reader: RangeReader,
  ): RawTxnResponse | Promise<RawTxnResponse>;
  readTxn(
    request: etcdserverpb.TxnRequest,
    reader?: RangeReader,
  ): RawTxnResponse | Promise<RawTxnResponse> {
    const read = new TxnRead(this.#state, request, reader);
    if (reader === undefined) return readAtOnce(read);
    return readInTimeSlices(this.#state, read, read.oldestRevision, reader);
  }

  /**
   * Deletes those of `keys` that exist as one revision: a lease was revoked.
   * @param keys in byte order
   * @returns the revision for the header
   */
  deleteKeys(keys: Iterable<string>): MainRevision {
    return this.beginDeleteKeys(keys).end();
  }

  /** As `deleteKeys`. */
  beginDeleteKeys(keys: Iterable<string>): SlicedWrite<MainRevision> {
    const state = this.#state;
    const transaction = new WriteTransaction(state);
    return new SlicedWrite(state, transaction, new KeysDeletion(state, transaction, keys));
  }

  /**
   * While a write is paused, the lessor's lists of keys have only some of its changes.
   * @returns undefined if none is paused; else resolves at its end, when the next may have paused
   */
  writeEnded(): Promise<void> | undefined {
    const { pausedWrite } = this.#state;
    return pausedWrite && new Promise((resolve) => pausedWrite.waiters.push(resolve));
  }

  /**
   * Makes `revision` the oldest readable one at once, and forgets in the background what only older
   * reads could see. `done` resolves when the engine has durably forgotten it.
   * @throws ApiError compacted | futureRevision
   */
  compact(revision: MainRevision): Compaction {
    if (revision <= this.#state.compactRevision) throw apiError("compacted");
    if (revision > this.#state.currentRevision) throw apiError("futureRevision");
    return this.#compactor.schedule(revision);
  }

  /**
   * Moves to a later revision, and compacts up to it. Like `etcdutl --bump-revision` it writes a
   * record without a key there, since tools take a snapshot's revision from its last record.
   */
  jumpTo(revision: MainRevision): Compaction {
    this.prepareJump();
    this.#state.currentRevision = revision - 1;
    this.put(KEYLESS_PUT, false);
    return this.compact(revision);
  }

  /**
   * Ends the commit of the earlier revisions, since a generation of the write buffer has a slot for
   * each revision from its first to its last. If commits record a position, call it before that
   * position moves to the jump.
   */
  prepareJump(): void {
    const { records } = this.#state;
    if (records.unsettled().at(-1)?.firstMain !== undefined) records.sealNow();
  }

  /**
   * Raises the current revision by `bump`, and compacts up to it. No record has the new revision: a
   * start takes it from the scheduled compaction, as etcd does.
   */
  bumpRevision(bump: number): Compaction {
    const state = this.#state;
    state.currentRevision += bump;
    state.watchSink?.passed(state.currentRevision);
    const compaction = this.#compactor.schedule(state.currentRevision);
    // A generation of the write buffer has a slot for each revision from its first to its last.
    state.records.sealNow();
    return compaction;
  }

  /** What compactions can free, from the index and in time slices. None may run meanwhile. */
  measureHistory(reader: RangeReader): Promise<HistorySizes> {
    return measureHistory(this.#state, reader);
  }

  get isCompacting(): boolean {
    return this.#compactor.isRunning;
  }

  /** Resolves when no compaction is scheduled or running: with the last one's error, if any. */
  compactionsDone(): Promise<unknown> {
    return this.#compactor.idle();
  }

  /**
   * HashKV of `revision`, 0 meaning the current one.
   * @throws ApiError compacted | futureRevision | contextCanceled
   */
  hashKv(revision: MainRevision, caller?: HashCaller): Promise<Hashes> {
    return this.#reporting(this.#hasher.hashKv(revision, caller));
  }

  /** The CRC-32C of all buckets but what differs between members; for tests. */
  hash(caller?: HashCaller): Promise<{ readonly hash: number; readonly revision: MainRevision }> {
    return this.#reporting(this.#hasher.hashAll(caller));
  }

  #reporting<Result>(scan: Promise<Result>): Promise<Result> {
    return scan.catch((error: unknown) => {
      this.#onScanError?.(error);
      throw error;
    });
  }

  /** Resolves when the background check of the records that the start skipped has ended. */
  async startCheckEnded(): Promise<void> {
    await this.#checkpointer?.startCheck;
  }

  /** The hashes of the newest compactions, oldest first. */
  compactionHashes(): readonly RevisionHash[] {
    return this.#hasher.compactionHashes();
  }

  pastEvents(from: MainRevision, revisionsMax: number): Promise<PastEvents> {
    return this.#eventReader.read(from, revisionsMax);
  }

  pastEventsOf(range: KeyRange, from: MainRevision): PastEvents | undefined {
    return readIndexedEvents(this.#state, range, from);
  }

  /** One key's versions, deletions included, read in time slices. */
  keyVersions(query: KeyVersionsQuery, reader: RangeReader): KeyVersions | Promise<KeyVersions> {
    return readKeyVersions(this.#state, query, reader);
  }

  /**
   * Reports what each key of the ranges takes at the current revision, in time slices and without
   * reading a record. @returns that revision
   */
  visitKeySizes(
    ranges: readonly KeyRange[],
    visitor: KeySizesVisitor,
    reader: RangeReader,
  ): MainRevision | Promise<MainRevision> {
    return visitKeySizes(this.#state, { ranges, visitor }, reader);
  }

  /**
   * Gives `visitor` the size of each record that a range would find, until it returns false. It
   * reads only the key index, and finds nothing at a revision that can't be read.
   */
  visitSizes(
    { key, rangeEnd, revision }: Pick<etcdserverpb.RangeRequest, "key" | "rangeEnd" | "revision">,
    visitor: (bytes: number, keyOf: () => string) => boolean,
  ): void {
    const { index, records, currentRevision, compactRevision } = this.#state;
    const at = revision > 0 ? revision : currentRevision;
    if (at < compactRevision || at > currentRevision) return;
    index.visit(toKeyOrRange(key, rangeEnd), at, found, (keyOf) =>
      visitor(records.sizes.of(found.main, found.sub), keyOf),
    );
  }

  /** Whether the key exists, and is attached to a lease. */
  hasLease(key: string): boolean {
    return this.#state.index.isLive(key) && this.#state.index.leaseOf(key) !== 0n;
  }

  /** The live keys and bytes under chosen prefixes. */
  get prefixCounts(): PrefixCounts {
    this.#prefixCounts ??= new PrefixCounts(this.#state);
    this.#state.prefixCounts = this.#prefixCounts;
    return this.#prefixCounts;
  }

  keyValueAt(key: string, main: MainRevision): RawKeyValue | undefined {
    if (main < this.#state.compactRevision || !this.#state.index.find(key, main, found)) {
      return undefined;
    }
    return this.#state.reader.readOnce(found.main, found.sub);
  }

  unreadAt(main: MainRevision): UnreadKeyValues {
    return new RecordList(this.#state, { at: main });
  }

  get isCold(): boolean {
    return this.#state.records.isCold;
  }

  readAhead(wanted: readonly KeyAt[]): void {
    prefetchKeys(this.#state, wanted);
  }

  /** The counts themselves, for the store that takes this one's place. */
  get counters(): StoreCounters {
    return this.#state.counters;
  }

  /** The memory that the caches hold. */
  get cachedBytes(): number {
    return this.#state.reader.usedBytes;
  }

  stat(): StoreStat {
    const { index, records, currentRevision, compactRevision, counters, pausedWrite } = this.#state;
    const buffered = records.unsettled().find(({ firstMain }) => firstMain !== undefined);
    // The index also has the record without a key that a jump leaves.
    const keyless = Number(index.find("", currentRevision, emptyRevision()));
    return {
      ...counters,
      keys: (pausedWrite?.keysBefore ?? index.liveKeys) - keyless,
      currentRevision,
      committedRevision: (buffered?.firstMain ?? currentRevision + 1) - 1,
      compactRevision,
      isCompacting: this.#compactor.isRunning,
    };
  }

  /** Empties the caches, which fill again with the next requests: for a store that rests. */
  releaseCaches(): void {
    this.#state.reader.clear();
    this.#state.blocks.clear();
    this.#state.records.releaseSpareMemory();
  }

  /** Writes wait for the compaction: hashes that hold it up end, with "compacted". */
  expediteCompaction(): void {
    this.#hasher.yieldToCompaction();
  }

  /**
   * Before an orderly stop, when nobody writes any more: writes the index of a large store, if that
   * makes the next start quicker by more than it takes, some seconds at most.
   */
  async beforeStop(): Promise<void> {
    await this.#checkpointer?.beforeStop();
  }

  /**
   * Stops a compaction between two of its batches (it resumes at the next open), and resolves when
   * the reads under way have ended.
   */
  async close(): Promise<void> {
    // First: a compaction may wait for a hash.
    this.#state.pins.beginClosing();
    this.#eventReader.clear();
    await this.#checkpointer?.stop();
    await this.#compactor.stop();
    await this.#checkpointer?.close();
    await this.#state.pins.close();
  }
}

const found = emptyRevision();
const KEYLESS_PUT = etcdserverpb.PutRequest.fromPartial({});
