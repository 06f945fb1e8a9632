import type { BackendStat, Bucket, FastBackend, View } from "@kvorum/backends";
import { CONSISTENT_INDEX_KEY, isConsistentIndex, StoreDigest } from "@kvorum/backends/digest";
import type { Clock, Timer } from "@kvorum/base";
import { MvccError } from "../error.ts";
import { failedRead } from "../failed-read.ts";
import { limits } from "../limits.ts";
import { BatchCursor } from "../record/batch-cursor.ts";
import { copyOf, type RecordLocation, SlabPool } from "../record/record-arena.ts";
import { RecordSizes } from "../record/record-sizes.ts";
import {
  encodeRevisionKey,
  isTombstoneKey,
  revisionKeyMain,
  revisionKeySub,
  storedBytes,
} from "../record/revision-key.ts";
import type { Revision } from "../types.ts";
import type { BufferedBackendOptions } from "./buffered-backend-options.ts";
import { CommitBounds } from "./commit-bounds.ts";
import { CommitFeeder } from "./commit-feeder.ts";
import { CommitScaler } from "./commit-scaler.ts";
import type { Borrower, RecordStore } from "./record-store.ts";
import { timedView } from "./timed-view.ts";
import { WriteGeneration } from "./write-generation.ts";
import { WriteThrottle } from "./write-throttle.ts";

interface FlushWaiter {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** One commit's writes and its waiters. */
interface Sealed {
  readonly generation: WriteGeneration;
  readonly waiters: FlushWaiter[];
}

/**
 * Step 11 of the write path, the committer: a generational write buffer in front of an engine.
 *
 *   putRecord, put, delete -> active --seal--> sealed --backend.commit--> settled (cache)
 *
 * - One commit is in flight at a time, so commits settle in order.
 * - Sealing runs in its own event loop turn, so the writes of one turn are never split. A write
 *   that takes several turns holds the commits back.
 * - A generation is sealed `commitIntervalMs` after its first write, or as soon as it holds
 *   `commitOpsMax` operations or `commitBytesEnough`, or a flush waits. A commit in flight delays
 *   each of these.
 * - A small batch lingers for up to `commitDelayMsMax`. The WAL has already made it durable, and
 *   even a tiny commit costs a sync and a thread wake-up.
 * - A full generation is sealed at once and queued. An engine holds several copies of what it
 *   commits, so a slow engine must not get its whole backlog in one commit.
 * - After a fault the sealed generations stay readable and nothing is committed any more.
 */
export class BufferedBackend implements RecordStore {
  readonly #options: BufferedBackendOptions;
  readonly #backend: FastBackend;
  readonly #clock: Clock;
  readonly #commitIntervalMs: number;
  readonly #commitOpsMax: number;
  readonly #bounds: CommitBounds;
  readonly sizes = new RecordSizes();
  digest: StoreDigest | undefined;
  /** The owner reports WAL write latencies to it. */
  readonly scaler: CommitScaler;
  readonly #feeder: CommitFeeder;
  readonly #throttle: WriteThrottle;
  #settledBytes = 0;
  readonly #slabs = new SlabPool();
  #active = new WriteGeneration(this.#slabs);
  /** Not settled yet, oldest first; the first one is being committed. */
  readonly #sealed: Sealed[] = [];
  #timer: Timer | undefined;
  #isNew: boolean;
  #isSealScheduled = false;
  #isHeld = false;
  #waiters: FlushWaiter[] = [];
  #onCommitted: ((generation: WriteGeneration) => void) | undefined;
  #onSettled: ((generation: WriteGeneration) => void) | undefined;
  #fault: { readonly error: unknown } | undefined;
  #stat: BackendStat = { sizeBytes: 0, sizeInUseBytes: 0 };
  #isClosed = false;
  #getsUntilTimed = 1;

  /** @throws BackendError if the stored digest can't be read; the engine then stays open */
  constructor(options: BufferedBackendOptions) {
    this.#options = options;
    this.#backend = options.backend;
    const consistentIndex = options.backend.get("meta", CONSISTENT_INDEX_KEY);
    this.digest = StoreDigest.decode(consistentIndex);
    this.#isNew = options.isNew === true && consistentIndex === undefined;
    this.#clock = options.clock;
    this.#commitIntervalMs = options.commitIntervalMs ?? limits.commitIntervalMs;
    this.#commitOpsMax = options.commitOpsMax ?? limits.commitOpsMax;
    this.#feeder = new CommitFeeder(options.backend, options.clock, this.#commitOpsMax);
    const { bufferedBytesPressure = limits.bufferedBytesPressure } = options;
    this.#throttle = new WriteThrottle(options.clock, bufferedBytesPressure);
    const { capabilities } = options.backend;
    this.scaler = new CommitScaler(options.clock);
    this.#bounds = new CommitBounds(capabilities, bufferedBytesPressure, this.scaler);
  }

  /** Bytes that wait for a commit to settle. */
  get bufferedBytes(): number {
    let bytes = this.#active.bytes;
    for (const { generation } of this.#sealed) bytes += generation.bytes;
    return bytes;
  }

  /** Backpressure: the buffer is full, and writes should stop until this is false again. */
  get pressure(): boolean {
    return this.bufferedBytes > this.#throttle.fullBytes;
  }

  /** Whether writes must wait now. They stop under `pressure`, and are throttled just below it. */
  mustWritesWait(): boolean {
    const { bufferedBytes } = this;
    return this.#throttle.mustWait(bufferedBytes, this.#settledBytes + bufferedBytes);
  }

  /** The next commit is large enough and about to be sealed, so further writes should wait. */
  get isCommitFull(): boolean {
    return this.#isSealScheduled && this.#active.bytes >= limits.commitBytesMax;
  }

  /** Operations that wait for a commit to begin. */
  get pendingOps(): number {
    return this.#active.ops;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    for (const generation of this.unsettled().reverse()) {
      if (bucket === "key") {
        const record = generation.recordOfKey(key);
        if (record !== undefined) return record;
        if (generation.isRecordDeleted(revisionKeyMain(key), revisionKeySub(key))) return undefined;
        continue;
      }
      const change = generation.changed(bucket, key);
      if (change !== undefined) return change.value;
    }
    try {
      return this.#engineGet(bucket, key);
    } catch (cause) {
      throw this.#isClosed ? cause : failedRead(this, cause);
    }
  }

  put(bucket: Bucket, key: Uint8Array, value: Uint8Array): void {
    if (bucket === "key") {
      this.putRecord(revisionKeyMain(key), revisionKeySub(key), value, isTombstoneKey(key));
      return;
    }
    this.#change(bucket, key, value);
    this.#written();
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    if (bucket === "key") {
      this.deleteRecord(revisionKeyMain(key), revisionKeySub(key), isTombstoneKey(key));
      return;
    }
    this.#change(bucket, key, undefined);
    this.#written();
  }

  deleteRecord(main: number, sub: number, isTombstone: boolean): void {
    this.#active.deleteRecord(main, sub, isTombstone);
    const bytes = this.sizes.remove(main, sub);
    this.#active.deletedBytes += bytes;
    // A compaction that resumes from a checkpoint deletes some records a second time.
    if (bytes > 0) this.digest?.removeRevision(main, sub, bytes);
    this.#written();
  }

  putRecord(main: number, sub: number, value: Uint8Array, isTombstone: boolean): void {
    const { bytes, start } = this.addRecord(main, sub, value.length, isTombstone);
    bytes.set(value, start);
  }

  addRecord(main: number, sub: number, length: number, isTombstone: boolean): RecordLocation {
    const location = this.#active.addRecord(main, sub, length, isTombstone);
    const bytes = storedBytes(length, isTombstone);
    this.sizes.put(main, sub, bytes);
    this.digest?.addRevision(main, sub, bytes);
    this.#written();
    return location;
  }

  holdCommits(): void {
    this.#isHeld = true;
  }

  releaseCommits(): void {
    this.#isHeld = false;
    this.#sealWhenDue();
  }

  locateBuffered(main: number, sub: number): RecordLocation | undefined {
    let location = this.#active.locate(main, sub);
    for (let i = this.#sealed.length - 1; i >= 0 && location === undefined; i--) {
      location = this.#sealed[i]!.generation.locate(main, sub);
    }
    return location;
  }

  bufferedRecord(main: number, sub: number): Uint8Array | undefined {
    const location = this.locateBuffered(main, sub);
    return location && copyOf(location);
  }

  engineRecord(main: number, sub: number, caller?: Borrower): Uint8Array | undefined {
    return this.#engineGet("key", encodeRevisionKey(main, sub), caller);
  }

  get hasCheapReads(): boolean {
    return this.#backend.hasCheapReads === true;
  }

  get bufferedBytesMax(): number {
    return this.#throttle.fullBytes;
  }

  get readsMany(): boolean {
    return this.#backend.getMany !== undefined;
  }

  engineRecords(revisions: readonly Revision[]): (Uint8Array | undefined)[] {
    const keys = revisions.map(({ main, sub }) => encodeRevisionKey(main, sub));
    const startMs = this.#clock.nowMs();
    const records = this.#backend.getMany!(keys);
    this.#getsUntilTimed -= keys.length;
    for (; this.#getsUntilTimed <= 0; this.#getsUntilTimed += limits.timedGetsOneIn) {
      this.#options.meter?.got?.((this.#clock.nowMs() - startMs) / keys.length);
    }
    return records;
  }

  get isCold(): boolean {
    return this.#backend.isCold === true;
  }

  readAhead(
    revisions: readonly Revision[],
    caller?: { readonly waits: boolean },
  ): void | Promise<void> {
    if (revisions.length === 0) return;
    try {
      const keys = revisions.map(({ main, sub }) => encodeRevisionKey(main, sub));
      return this.#backend.readAhead?.(keys, caller);
    } catch (error) {
      this.fail(error);
    }
  }

  async engineView(): Promise<View> {
    if (this.#isNew) return emptyView;
    const view = await this.#backend.view();
    return timedView(view, this.#clock, (ms) => this.#options.meter?.scanned?.(ms));
  }

  unsettled(): WriteGeneration[] {
    return [...this.#sealed.map(({ generation }) => generation), this.#active];
  }

  onCommitted(listener: (generation: WriteGeneration) => void): void {
    this.#onCommitted = listener;
  }

  onSettled(listener: (generation: WriteGeneration) => void): void {
    this.#onSettled = listener;
  }

  async entries(bucket: Bucket): Promise<readonly (readonly [Uint8Array, Uint8Array])[]> {
    if (this.#isNew) return this.#active.puts(bucket);
    return await entriesOf(await this.view(), bucket);
  }

  releaseSpareMemory(): void {
    this.#slabs.clear();
  }

  flush(): Promise<void> {
    if (this.#fault !== undefined) return Promise.reject(this.#faultError());
    if (this.#isClosed) return Promise.reject(new MvccError("CLOSED", "the store is closed"));
    return new Promise((resolve, reject) => {
      this.#waiters.push({ resolve, reject });
      this.#scheduleSeal();
    });
  }

  get deletionStep(): number {
    return this.#bounds.deletionStep;
  }

  throttleDeletions({ skipsPauses = false } = {}): Promise<void> {
    if (this.#fault !== undefined) return Promise.reject(this.#faultError());
    if (skipsPauses) this.scaler.lift();
    if (this.#bounds.takesDeletions(this.unsettled(), { skipsPauses })) return Promise.resolve();
    return new Promise((resolve, reject) => this.#sealed[0]!.waiters.push({ resolve, reject }));
  }

  async view(): Promise<View> {
    // With nothing buffered, don't commit: a store is read before its applied index is known.
    if (this.#sealed.length !== 0 || this.#active.ops !== 0) await this.flush();
    return this.engineView();
  }

  fail(error: unknown): void {
    if (this.#fault !== undefined) return;
    this.#stop(error);
    this.#options.onFault(error);
  }

  /** Returns the last known sizes if the engine has failed, for example in a check of its files. */
  stat(): BackendStat {
    try {
      this.#stat = this.#backend.stat();
    } catch (error) {
      if (this.#isClosed) throw error;
      this.fail(error);
    }
    return this.#stat;
  }

  /**
   * Commits what is buffered and closes the engine, also when that commit fails. Nothing may be
   * written meanwhile.
   * @param commits false for a store that could not be opened, which must stay as it is
   */
  async close({ commits = true } = {}): Promise<void> {
    if (this.#isClosed) return;
    if (!commits) this.#stop(new MvccError("CLOSED", "the store was closed without a commit"));
    const last = this.#fault === undefined ? this.flush() : Promise.resolve();
    this.#isClosed = true;
    try {
      await last;
    } finally {
      this.#timer?.clear();
      this.digest = undefined;
      await this.#backend.close();
    }
  }

  /** Nothing is committed from now on, and all who wait for a commit are rejected. */
  #stop(error: unknown): void {
    this.#fault ??= { error };
    const failure = this.#faultError();
    for (const { waiters } of this.#sealed) for (const waiter of waiters) waiter.reject(failure);
    for (const waiter of this.#waiters) waiter.reject(failure);
    this.#waiters = [];
  }

  /**
   * Changes a small bucket. The old value is read, also from the engine. If the engine has lost a
   * write, the digest keeps differing by that write, even after the record is overwritten.
   */
  #change(bucket: Bucket, key: Uint8Array, value: Uint8Array | undefined): void {
    const { digest } = this;
    if (digest !== undefined && this.#fault === undefined && !isConsistentIndex(bucket, key)) {
      const old = this.get(bucket, key);
      if (old !== undefined) digest.remove(bucket, key, old);
      if (value !== undefined) digest.add(bucket, key, value);
    }
    this.#active.change(bucket, key, value);
  }

  /** Adds the owner's position to the active generation, and the digest to the position. */
  #addPosition(): void {
    this.#options.beforeCommit?.((bucket, key, value) => this.#change(bucket, key, value));
    const index = this.#active.changed("meta", CONSISTENT_INDEX_KEY)?.value;
    if (index === undefined || this.digest === undefined) return;
    this.#active.change("meta", CONSISTENT_INDEX_KEY, this.digest.encode(index));
  }

  #engineGet(bucket: Bucket, key: Uint8Array, caller?: Borrower): Uint8Array | undefined {
    const isTimed = --this.#getsUntilTimed === 0;
    const startMs = isTimed ? this.#clock.nowMs() : 0;
    if (isTimed) this.#getsUntilTimed = limits.timedGetsOneIn;
    const value = this.#backend.get(bucket, key, caller);
    if (isTimed) this.#options.meter?.got?.(this.#clock.nowMs() - startMs);
    return value;
  }

  /** Whether the active generation may be sealed now. */
  get #isSealable(): boolean {
    if (this.#fault !== undefined || this.#isHeld) return false;
    return this.#sealed.length === 0 || this.#bounds.isFull(this.#active);
  }

  #written(): void {
    if (!this.#isSealable) return;
    const { ops, bytes } = this.#active;
    const isEnough = ops >= this.#commitOpsMax || bytes >= limits.commitBytesEnough;
    if (isEnough || this.#bounds.isFull(this.#active)) this.#scheduleSeal();
    else if (this.#timer === undefined) this.#linger(this.#commitIntervalMs);
  }

  /** Waits one interval. @param waitedMs time since the first write, when this interval ends */
  #linger(waitedMs: number): void {
    const opsBefore = this.#active.ops;
    this.#timer = this.#clock.after(this.#commitIntervalMs, () => {
      const isSmallBatch = this.#active.ops > opsBefore && this.#bounds.isSmallBatch(this.#active);
      const nextMs = waitedMs + this.#commitIntervalMs;
      if (isSmallBatch && nextMs <= (this.#options.commitDelayMsMax ?? 0)) this.#linger(nextMs);
      else this.#seal();
    });
  }

  #scheduleSeal(): void {
    if (this.#isSealScheduled || !this.#isSealable) return;
    this.#isSealScheduled = true;
    this.#clock.soon(() => {
      this.#isSealScheduled = false;
      this.#seal();
    });
  }

  #seal(): void {
    this.#timer?.clear();
    this.#timer = undefined;
    if (this.#isSealable) this.sealNow();
  }

  sealNow(): void {
    if (this.#fault !== undefined) return;
    // The timer may have fired before a scheduled seal, and the engine may be closed by now.
    if (this.#active.ops === 0 && this.#waiters.length === 0) return;
    try {
      this.#addPosition();
    } catch (error) {
      this.fail(error);
      return;
    }
    const generation = this.#active;
    const waiters = this.#waiters;
    this.#active = new WriteGeneration(this.#slabs);
    this.#waiters = [];
    if (generation.ops === 0) {
      for (const waiter of waiters) waiter.resolve();
      return;
    }
    const sealed = { generation, waiters };
    if (this.#sealed.push(sealed) === 1) this.#commit(sealed);
  }

  #commit(sealed: Sealed): void {
    const { ops, bytes } = sealed.generation;
    this.#feeder.feed(sealed.generation, (committed, startMs) => {
      this.#isNew = false;
      this.scaler.commitBegins();
      committed.then(
        () => {
          this.#feeder.clear();
          const durationMs = this.#clock.nowMs() - startMs;
          this.#settled(sealed);
          this.#options.meter?.committed({ durationMs, ops, bytes });
        },
        (error: unknown) => this.fail(error),
      );
    });
  }

  #settled({ generation, waiters }: Sealed): void {
    this.#sealed.shift();
    this.scaler.commitEnds();
    this.#bounds.noteCommit(generation);
    this.#settledBytes += generation.bytes;
    const leftBytes = this.sizes.heldBytes;
    this.#backend.noteDeleted?.({ bytes: generation.deletedBytes, leftBytes });
    this.#onCommitted?.(generation);
    generation.settle();
    this.#onSettled?.(generation);
    for (const waiter of waiters) waiter.resolve();
    const next = this.#sealed[0];
    if (next !== undefined) this.#commit(next);
    else this.#sealWhenDue();
  }

  #sealWhenDue(): void {
    if (this.#waiters.length !== 0) this.#scheduleSeal();
    else if (this.#active.ops !== 0) this.#written();
  }

  #faultError(): MvccError {
    return new MvccError("CLOSED", "the store has failed", { cause: this.#fault?.error });
  }
}

/** The view of an engine that has no commit yet. It needs no scan thread. */
const emptyView: View = {
  async *scan() {},
  async close() {},
};

/**
 * All keys and values of a small bucket, in order; closes the view.
 * @throws BackendError of the scan
 */
async function entriesOf(view: View, bucket: Bucket): Promise<[Uint8Array, Uint8Array][]> {
  try {
    const found: [Uint8Array, Uint8Array][] = [];
    for await (const batch of view.scan(bucket)) {
      const cursor = new BatchCursor(batch);
      for (let i = 0; i < cursor.count; i++) {
        cursor.moveTo(i);
        // Copies, because the caller may keep a few for long and would hold the whole batch.
        found.push([cursor.copyKey(), cursor.copyRecord()]);
      }
    }
    return found;
  } finally {
    await view.close();
  }
}
