import { asBuffer, bytesToLatin1, messageOf } from "@kvorum/base";
import { checkOps } from "../commit/check-ops.js";
import { isSqliteCorrupt, toEngineError } from "../errors/backend-errors.js";
import type { DeletedRecords, FastBackend } from "../fast-paths.js";
import { Defragmentation } from "../lifecycle/defragmentation.js";
import { EstimatedSize, treeBytes } from "../lifecycle/estimated-size.js";
import { Health } from "../lifecycle/health.js";
import { checkFreeSpace } from "../os/check-free-space.js";
import type {
  BackendStat,
  Bucket,
  Capabilities,
  DefragmentProgress,
  Op,
  OpenOptions,
  View,
} from "../port.js";
import { ColdReads, type DiskReads } from "../prefetch/cold-reads.js";
import { diskReads } from "../prefetch/read-ahead.js";
import { yieldToEvents } from "../scan/scan-batch.js";
import { COPY_PREFIX, CopiedView, makeCopy, type StoreCopy } from "./copied-view.js";
import type { Store } from "./definition.js";
import { checkedValue } from "./stored-records.js";
import { UnusedSpace } from "./unused-space.js";
import { DefinedView } from "./view.js";
import type { ViewThread } from "./view-thread.js";
import type { Writer } from "./writer.js";

export interface DefinedBackendOptions {
  readonly store: Store;
  readonly writer: Writer;
  readonly directory: string;
  readonly capabilities: Capabilities;
  readonly compactsDuringWrites: boolean;
  /** Set if the engine has `module` and its store has `view`. */
  readonly viewThread: ViewThread | undefined;
  readonly warn: OpenOptions["warn"];
}

/**
 * Wraps an author's store with what every engine needs: states, commit ordering, checksums, frozen
 * views and errors. Commits, new views and compaction run one at a time; `get` and scans run in
 * between.
 */
export class DefinedBackend implements FastBackend {
  readonly capabilities: Capabilities;
  readonly #store: Store;
  readonly #writer: Writer;
  readonly #directory: string;
  readonly #compactsDuringWrites: boolean;
  readonly #viewThread: ViewThread | undefined;
  readonly #health: Health;
  readonly #defragmentation: Defragmentation;
  readonly #size: EstimatedSize;
  readonly #unused = new UnusedSpace();
  /** Set if the store has `prefetch`. */
  readonly #coldReads: ColdReads<DiskReads> | undefined;
  readonly #prefetches = new Set<Promise<void>>();
  #prefetchesAsync = false;
  #hasPrefetchFailed = false;
  /** The size that the store reports, if it has `stat`. */
  #stat: BackendStat | undefined;
  readonly #views = new Set<DefinedView>();
  /** Views that need no old values. */
  readonly #otherViews = new Set<View>();
  readonly #warn: OpenOptions["warn"];
  #copies = 0;
  #autoCompaction: Promise<void> | undefined;
  /** A requested defragmentation is waiting for the automatic compaction, and runs next. */
  #isDefragmentAsked = false;
  #lastTask: Promise<unknown> = Promise.resolve();
  #closing: Promise<void> | undefined;

  constructor(options: DefinedBackendOptions) {
    const { store, writer, directory, capabilities } = options;
    this.capabilities = capabilities;
    this.#store = store;
    this.#writer = writer;
    this.#directory = directory;
    this.#compactsDuringWrites = options.compactsDuringWrites;
    this.#viewThread = options.viewThread;
    this.#warn = options.warn;
    this.#health = new Health(directory);
    this.#defragmentation = new Defragmentation(directory);
    this.#size = new EstimatedSize({ measure: () => treeBytes(directory, COPY_PREFIX) });
    this.#stat = store.stat?.();
    this.#coldReads = store.prefetch && new ColdReads({ diskReads, isPossible: () => true });
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    this.#health.check();
    const file = this.#directory;
    try {
      const sample = this.#coldReads?.before();
      const stored = this.#lookUp(bucket, asBuffer(key)) ?? undefined;
      this.#coldReads?.after(sample);
      return stored && checkedValue({ bucket, key, stored, file });
    } catch (error) {
      throw toEngineError(error, file);
    }
  }

  #lookUp(bucket: Bucket, key: Buffer): ReturnType<Store["get"]> {
    try {
      return this.#store.get(bucket, key);
    } catch (error) {
      if (!isSqliteCorrupt(error)) throw error;
      return this.#store.get(bucket, key);
    }
  }

  get isCold(): boolean {
    return this.#coldReads?.isCold === true;
  }

  readAhead(
    keys: readonly Buffer[],
    caller?: { readonly waits: boolean },
  ): Promise<void> | undefined {
    this.#health.check();
    // Prefetches that nobody waits for would read each record twice, and pile up in the thread pool.
    if (this.#closing !== undefined || (this.#prefetchesAsync && !caller?.waits)) return undefined;
    const prefetch = this.#coldReads?.readAhead(keys.length, () => this.#prefetch(keys));
    if (prefetch === undefined) return undefined;
    this.#prefetchesAsync = true;
    this.#prefetches.add(prefetch);
    return prefetch.then(() => void this.#prefetches.delete(prefetch));
  }

  /** A failed prefetch only costs time: `get` reports the error if it meets it too. */
  #prefetch(keys: readonly Buffer[]): Promise<void> | undefined {
    const warn = (error: unknown): undefined => {
      if (!this.#hasPrefetchFailed) this.#warn?.(`prefetching failed: ${messageOf(error)}`);
      this.#hasPrefetchFailed = true;
    };
    try {
      const result = this.#store.prefetch!("key", keys);
      return result instanceof Promise ? result.then(() => {}, warn) : undefined;
    } catch (error) {
      return warn(error);
    }
  }

  commit(ops: readonly Op[]): Promise<void> {
    checkOps(ops);
    return this.#enqueue(async () => {
      await this.#keepOldValues(ops);
      await this.#write(() => this.#writer.write(ops));
      const bytes = ops.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);
      this.#size.grow(bytes);
      this.#compactWhenDue(bytes);
    });
  }

  noteDeleted(records: DeletedRecords): void {
    this.#unused.noteDeleted(records);
    this.#compactWhenDue(0);
  }

  view(wishes?: { readonly files: boolean }): Promise<View> {
    return this.#enqueue(async () => {
      const view = await (this.#viewThread
        ? this.#viewInThread(this.#viewThread)
        : this.#viewHere());
      const copy = wishes?.files ? await this.#copy() : undefined;
      if (copy === undefined) return view;
      const copied = new CopiedView(view, copy, (closed) => this.#otherViews.delete(closed));
      this.#otherViews.add(copied);
      return copied;
    });
  }

  stat(): BackendStat {
    this.#health.check();
    const { bytes } = this.#size;
    return this.#stat ?? { sizeBytes: bytes, sizeInUseBytes: bytes };
  }

  async defragment(onProgress: (progress: DefragmentProgress) => void): Promise<void> {
    this.#health.check();
    this.#isDefragmentAsked = true;
    // A running compaction began before the deletions that this call should reclaim.
    await this.#autoCompaction;
    this.#isDefragmentAsked = false;
    await this.#defragmentation.run(() => this.#defragment({ onProgress }));
    this.#compactWhenDue(0);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Measures the directory if the store does not report its size. */
  async measure(): Promise<void> {
    if (this.#stat === undefined && this.capabilities.persistent) await this.#size.measure();
  }

  async #close(): Promise<void> {
    const ended = this.#defragmentation.end();
    if (!this.#compactsDuringWrites) await ended;
    await this.#lastTask;
    this.#health.close();
    for (const view of [...this.#views, ...this.#otherViews]) await view.close();
    await Promise.all(this.#prefetches);
    await this.#viewThread?.close();
    await this.#size.close();
    await this.#writer.close();
    await this.#store.close?.();
    await ended;
  }

  async #viewInThread(thread: ViewThread): Promise<View> {
    const view = await thread.view(this.#health, (closed) => this.#otherViews.delete(closed));
    this.#otherViews.add(view);
    return view;
  }

  async #viewHere(): Promise<View> {
    const view = new DefinedView({
      source: (await this.#store.view?.()) ?? { scan: (...range) => this.#store.scan(...range) },
      health: this.#health,
      file: this.#directory,
      onClose: (closed) => this.#views.delete(closed),
    });
    this.#views.add(view);
    return view;
  }

  /** Undefined if the store has no `copy` or the copy fails; its records are then sent instead. */
  async #copy(): Promise<StoreCopy | undefined> {
    if (this.#store.copy === undefined) return undefined;
    const directory = this.#directory;
    try {
      return await makeCopy(this.#store, { directory, number: ++this.#copies });
    } catch (error) {
      const reason = messageOf(error);
      this.#warn?.(`${directory}: can't copy its files, so a member gets its records: ${reason}`);
      return undefined;
    }
  }

  /** @param requester absent for an automatic compaction */
  async #defragment(requester?: { onProgress(progress: DefragmentProgress): void }): Promise<void> {
    this.#unused.compactionBegins();
    const totalBytes = this.stat().sizeBytes;
    requester?.onProgress({ doneBytes: 0, totalBytes });
    if (this.#store.compact && this.capabilities.persistent) {
      await this.measure();
      const copyBytes = this.#stat?.sizeInUseBytes ?? this.#unused.bytesInUse(this.#size.bytes);
      await checkFreeSpace(this.#directory, copyBytes);
    }
    this.#defragmentation.check();
    this.#unused.filesShrink();
    if (this.#compactsDuringWrites)
      await this.#compactDuringWrites({ isAsked: requester !== undefined });
    else await this.#enqueue(() => this.#write(() => this.#writer.compact()));
    await this.measure();
    requester?.onProgress({ doneBytes: totalBytes, totalBytes });
  }

  #compactWhenDue(writtenBytes: number): void {
    if (!this.#compactsDuringWrites || this.#stat === undefined) return;
    if (!this.#unused.isTooMuch(this.#stat, writtenBytes)) return;
    if (this.#defragmentation.isRunning || this.#isDefragmentAsked) return;
    // A failure here only costs space. If the disk has failed, the next write reports it.
    this.#autoCompaction = this.#defragmentation
      .run(() => this.#defragment())
      // Check again: deletions may have come meanwhile, with no commit to follow them.
      .then(() => this.#compactWhenDue(0))
      .catch((error: unknown) => {
        if (this.#closing === undefined) this.#warn?.(`unused space stays: ${messageOf(error)}`);
      });
  }

  /** An error here does not fail the store: if it is unusable, the next write reports that. */
  async #compactDuringWrites({ isAsked }: { readonly isAsked: boolean }): Promise<void> {
    try {
      await this.#store.compact?.({
        isAsked,
        checkRoom: (bytes) => checkFreeSpace(this.#directory, bytes),
      });
      this.#stat = this.#store.stat?.();
    } catch (error) {
      this.#defragmentation.check();
      throw toEngineError(error, this.#directory);
    }
  }

  /** Runs `work` after all earlier tasks have settled. */
  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const task = this.#lastTask.then(() => {
      this.#health.check();
      return work();
    });
    this.#lastTask = task.catch(() => {});
    return task;
  }

  /** An error fails the store, since the engine's in-memory state is then unknown. */
  async #write(work: () => Promise<BackendStat | undefined>): Promise<void> {
    try {
      this.#stat = await work();
      this.#store.afterWrite?.();
    } catch (error) {
      throw this.#health.fail(toEngineError(error, this.#directory));
    }
  }

  /** Saves the values that `ops` overwrite, for the views that read the live store. */
  async #keepOldValues(ops: readonly Op[]): Promise<void> {
    if (this.#store.view !== undefined) return;
    for (let i = 0; i < ops.length && this.#views.size > 0; i++) {
      const { bucket, key } = ops[i]!;
      const text = bytesToLatin1(key);
      const views = [...this.#views].filter(({ oldValues }) => !oldValues.has(bucket, text));
      const value = views.length === 0 ? undefined : this.get(bucket, key);
      for (const { oldValues } of views) oldValues.keep(bucket, text, value);
      if (i % OLD_VALUES_PER_YIELD === OLD_VALUES_PER_YIELD - 1) await yieldToEvents();
    }
  }
}

/** Old values read between two yields: a few milliseconds of work. */
const OLD_VALUES_PER_YIELD = 1_000;
