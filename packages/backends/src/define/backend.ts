import { asBuffer, bytesToLatin1, messageOf } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { DeletedRecords, FastBackend } from "../port/fast-paths.ts";
import type {
  BackendStat,
  Bucket,
  Capabilities,
  DefragmentProgress,
  EngineCounters,
  Op,
  OpenOptions,
  View,
} from "../port/port.ts";
import { checkOps } from "../shared/commit/check-ops.ts";
import { isSqliteCorrupt, toEngineError } from "../shared/errors/backend-errors.ts";
import { EstimatedSize, treeBytes } from "../shared/lifecycle/estimated-size.ts";
import { Lifecycle } from "../shared/lifecycle/lifecycle.ts";
import { checkFreeSpace } from "../shared/os/check-free-space.ts";
import { ColdReads, type DiskReads } from "../shared/prefetch/cold-reads.ts";
import { diskReads } from "../shared/prefetch/read-ahead.ts";
import type { LazyScanThread } from "../shared/scan/lazy-scan-thread.ts";
import { yieldToEvents } from "../shared/scan/scan-batch.ts";
import { ThreadView } from "../shared/scan/thread-view.ts";
import { COPY_PREFIX, CopiedView, makeCopy, type StoreCopy } from "./copied-view.ts";
import type { Store } from "./definition.ts";
import { PREFETCH_WAIT_MS } from "./limits.ts";
import { checkedValue } from "./stored-records.ts";
import { UnusedSpace } from "./unused-space.ts";
import { DefinedView } from "./view.ts";
import type { Writer } from "./writer.ts";

export interface DefinedBackendOptions {
  readonly store: Store;
  readonly writer: Writer;
  readonly directory: string;
  readonly capabilities: Capabilities;
  readonly compactsDuringWrites: boolean;
  /** Set if the engine has `module` and its store has `view`. */
  readonly scans: LazyScanThread | undefined;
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
  readonly #scans: LazyScanThread | undefined;
  readonly #lifecycle: Lifecycle;
  readonly #size: EstimatedSize;
  readonly #unused = new UnusedSpace();
  /** Set if the store has `prefetch`. */
  readonly #coldReads: ColdReads<DiskReads> | undefined;
  readonly #prefetches = new Set<Promise<void>>();
  #prefetchesAsync = false;
  /** Prefetches that have taken too long. No further one starts until they end. */
  #latePrefetches = 0;
  #hasPrefetchFailed = false;
  /** The size that the store reports, if it has `stat`. */
  #stat: BackendStat | undefined;
  /** The open views that read the live store, and so need the values that commits overwrite. */
  readonly #liveViews = new Set<DefinedView>();
  readonly #warn: OpenOptions["warn"];
  #copies = 0;

  constructor(options: DefinedBackendOptions) {
    const { store, writer, directory, capabilities } = options;
    this.capabilities = capabilities;
    this.#store = store;
    this.#writer = writer;
    this.#directory = directory;
    this.#compactsDuringWrites = options.compactsDuringWrites;
    this.#scans = options.scans;
    this.#warn = options.warn;
    this.#lifecycle = new Lifecycle(directory, {
      warn: options.warn,
      toError: toEngineError,
      closeInterruptsDefragmentation: options.compactsDuringWrites,
      onDefragmented: () => this.#compactWhenDue(0),
    });
    this.#size = new EstimatedSize({ measure: () => treeBytes(directory, COPY_PREFIX) });
    this.#stat = store.stat?.();
    this.#coldReads = store.prefetch && new ColdReads({ diskReads, isPossible: () => true });
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    this.#lifecycle.health.check();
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
    this.#lifecycle.health.check();
    // Prefetches that nobody waits for would read each record twice, and pile up in the thread pool.
    if (this.#lifecycle.isClosing || (this.#prefetchesAsync && !caller?.waits)) return undefined;
    if (this.#latePrefetches > 0) return undefined;
    const prefetch = this.#coldReads?.readAhead(keys.length, () => this.#prefetch(keys));
    if (prefetch === undefined) return undefined;
    this.#prefetchesAsync = true;
    this.#prefetches.add(prefetch);
    return this.#limitWait(prefetch.then(() => void this.#prefetches.delete(prefetch)));
  }

  /** A prefetch may be queued in Node's thread pool behind the calls of an embedded member's host. */
  #limitWait(prefetch: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const timer = nodeClock.after(PREFETCH_WAIT_MS, () => {
        this.#latePrefetches++;
        void prefetch.then(() => this.#latePrefetches--);
        resolve();
      });
      void prefetch.then(resolve).then(() => timer.clear());
    });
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
    return this.#lifecycle.openView((onClose) =>
      this.#enqueue(async () => {
        let copy: StoreCopy | undefined;
        // A view with a copy is closed only when the copy is removed, too.
        const view = await this.#openView(() => {
          if (copy === undefined) onClose();
        });
        if (wishes?.files) copy = await this.#copy();
        return copy === undefined ? view : new CopiedView(view, copy, onClose);
      }),
    );
  }

  stat(): BackendStat {
    this.#lifecycle.health.check();
    const { bytes } = this.#size;
    return this.#stat ?? { sizeBytes: bytes, sizeInUseBytes: bytes };
  }

  counters(): EngineCounters {
    this.#lifecycle.health.check();
    return this.#store.counters?.() ?? {};
  }

  defragment(onProgress: (progress: DefragmentProgress) => void): Promise<void> {
    return this.#lifecycle.defragment(() => this.#defragment({ onProgress }));
  }

  close(): Promise<void> {
    return this.#lifecycle.close(async () => {
      await Promise.all(this.#prefetches);
      await this.#scans?.started?.close();
      await this.#size.close();
      await this.#writer.close();
      await this.#store.close?.();
    });
  }

  /** Measures the directory if the store does not report its size. */
  async measure(): Promise<void> {
    if (this.#stat === undefined && this.capabilities.persistent) await this.#size.measure();
  }

  /** Call it only while no write is in flight. */
  async #openView(onClose: () => void): Promise<View> {
    const { health } = this.#lifecycle;
    if (this.#scans) return ThreadView.open({ scans: this.#scans.get(), health, onClose });
    const view = new DefinedView({
      source: (await this.#store.view?.()) ?? { scan: (...range) => this.#store.scan(...range) },
      health,
      file: this.#directory,
      onClose: () => {
        this.#liveViews.delete(view);
        onClose();
      },
    });
    if (this.#store.view === undefined) this.#liveViews.add(view);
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
    this.#lifecycle.defragmentation.check();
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
    this.#lifecycle.defragmentation.runInBackground(() => this.#defragment());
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
      this.#lifecycle.defragmentation.check();
      throw toEngineError(error, this.#directory);
    }
  }

  /** Runs `work` after all earlier tasks have settled. */
  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.#lifecycle.queue.run(() => {
      this.#lifecycle.health.check();
      return work();
    });
  }

  #write(work: () => Promise<BackendStat | undefined>): Promise<void> {
    return this.#lifecycle.write(async () => {
      this.#stat = await work();
      this.#store.afterWrite?.();
    });
  }

  /** Saves the values that `ops` overwrite, for the views that read the live store. */
  async #keepOldValues(ops: readonly Op[]): Promise<void> {
    for (let i = 0; i < ops.length && this.#liveViews.size > 0; i++) {
      const { bucket, key } = ops[i]!;
      const text = bytesToLatin1(key);
      const views = [...this.#liveViews].filter(({ oldValues }) => !oldValues.has(bucket, text));
      const value = views.length === 0 ? undefined : this.get(bucket, key);
      for (const { oldValues } of views) oldValues.keep(bucket, text, value);
      if (i % OLD_VALUES_PER_YIELD === OLD_VALUES_PER_YIELD - 1) await yieldToEvents();
    }
  }
}

/** Old values read between two yields: a few milliseconds of work. */
const OLD_VALUES_PER_YIELD = 1_000;
