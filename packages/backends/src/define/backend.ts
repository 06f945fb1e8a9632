import { asBuffer, bytesToLatin1, messageOf } from "@kvorum/base";
import { toEngineError } from "../common/backend-errors.js";
import { checkOps } from "../common/check-ops.js";
import { checkRoom } from "../common/check-room.js";
import { Defragmentation } from "../common/defragmentation.js";
import { EstimatedSize, treeBytes } from "../common/estimated-size.js";
import { Health } from "../common/health.js";
import { yieldToEvents } from "../common/scan-batch.js";
import type { DeletedRecords, FastBackend } from "../fast-paths.js";
import type {
  BackendStat,
  Bucket,
  Capabilities,
  DefragmentProgress,
  Op,
  OpenOptions,
  View,
} from "../port.js";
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
  /** For an engine that keeps moments and has a module. */
  readonly viewThread: ViewThread | undefined;
  readonly warn: OpenOptions["warn"];
}

/**
 * What is the same for every engine, around an author's store: states, the order of commits,
 * checksums, frozen views, errors. Commits, new views and the compaction take turns; `get` and scans
 * come in between.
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
  /** What the store says of its size, if it does. */
  #stat: BackendStat | undefined;
  readonly #views = new Set<DefinedView>();
  /** Those that need no old values. */
  readonly #otherViews = new Set<View>();
  readonly #warn: OpenOptions["warn"];
  #copies = 0;
  #compactingByItself: Promise<void> | undefined;
  /** A defragmentation waits for the end of that, and comes next. */
  #isDefragmentAsked = false;
  #lastTurn: Promise<unknown> = Promise.resolve();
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
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    this.#health.check();
    const file = this.#directory;
    try {
      const stored = this.#store.get(bucket, asBuffer(key)) ?? undefined;
      return stored && checkedValue({ bucket, key, stored, file });
    } catch (error) {
      throw toEngineError(error, file);
    }
  }

  commit(ops: readonly Op[]): Promise<void> {
    checkOps(ops);
    return this.#inTurn(async () => {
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
    return this.#inTurn(async () => {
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
    // That began before the deletions whose space is asked for now.
    await this.#compactingByItself;
    this.#isDefragmentAsked = false;
    await this.#defragmentation.run(() => this.#defragment({ onProgress }));
    this.#compactWhenDue(0);
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** Looks at the directory, if the store does not tell its size. */
  async measure(): Promise<void> {
    if (this.#stat === undefined && this.capabilities.persistent) await this.#size.measure();
  }

  async #close(): Promise<void> {
    const ended = this.#defragmentation.end();
    if (!this.#compactsDuringWrites) await ended;
    await this.#lastTurn;
    this.#health.close();
    for (const view of [...this.#views, ...this.#otherViews]) await view.close();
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

  /** Undefined when the store makes none, or can't: its records travel then. */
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

  /** @param asker absent when it begins by itself */
  async #defragment(asker?: { onProgress(progress: DefragmentProgress): void }): Promise<void> {
    this.#unused.compactionBegins();
    const totalBytes = this.stat().sizeBytes;
    asker?.onProgress({ doneBytes: 0, totalBytes });
    // Without a `stat` nobody knows what a copy would take.
    if (this.#stat !== undefined && this.#store.compact && this.capabilities.persistent) {
      await checkRoom(this.#directory, this.#stat.sizeInUseBytes);
    }
    this.#defragmentation.check();
    if (this.#compactsDuringWrites)
      await this.#compactDuringWrites({ isAsked: asker !== undefined });
    else await this.#inTurn(() => this.#write(() => this.#writer.compact()));
    await this.measure();
    asker?.onProgress({ doneBytes: totalBytes, totalBytes });
  }

  #compactWhenDue(writtenBytes: number): void {
    if (!this.#compactsDuringWrites || this.#stat === undefined) return;
    if (!this.#unused.isTooMuch(this.#stat, writtenBytes)) return;
    if (this.#defragmentation.isUnderWay || this.#isDefragmentAsked) return;
    // Without it everything goes on, on more space; what the medium has to say the next write tells.
    this.#compactingByItself = this.#defragmentation
      .run(() => this.#defragment())
      // No commit may follow the deletions that came meanwhile.
      .then(() => this.#compactWhenDue(0))
      .catch((error: unknown) => {
        if (this.#closing === undefined) this.#warn?.(`unused space stays: ${messageOf(error)}`);
      });
  }

  /** Of its failure the store knows itself whether it may go on: the next write will tell. */
  async #compactDuringWrites({ isAsked }: { readonly isAsked: boolean }): Promise<void> {
    try {
      await this.#store.compact?.({
        isAsked,
        checkRoom: (bytes) => checkRoom(this.#directory, bytes),
      });
      this.#stat = this.#store.stat?.();
    } catch (error) {
      this.#defragmentation.check();
      throw toEngineError(error, this.#directory);
    }
  }

  /** Runs `work` when all that was asked before has settled. */
  #inTurn<Result>(work: () => Promise<Result>): Promise<Result> {
    const turn = this.#lastTurn.then(() => {
      this.#health.check();
      return work();
    });
    this.#lastTurn = turn.catch(() => {});
    return turn;
  }

  /** After an error nothing is known of what the engine has in memory, so the store has failed. */
  async #write(work: () => Promise<BackendStat | undefined>): Promise<void> {
    try {
      this.#stat = await work();
    } catch (error) {
      throw this.#health.fail(toEngineError(error, this.#directory));
    }
  }

  /** Tells the views that are made of the store itself what they are about to lose. */
  async #keepOldValues(ops: readonly Op[]): Promise<void> {
    if (this.#store.view !== undefined) return;
    for (let i = 0; i < ops.length && this.#views.size > 0; i++) {
      const { bucket, key } = ops[i]!;
      const text = bytesToLatin1(key);
      const views = [...this.#views].filter(({ oldValues }) => !oldValues.has(bucket, text));
      const value = views.length === 0 ? undefined : this.get(bucket, key);
      for (const { oldValues } of views) oldValues.keep(bucket, text, value);
      if (i % KEPT_AT_ONCE === KEPT_AT_ONCE - 1) await yieldToEvents();
    }
  }
}

/** Old values that are read without a pause: some milliseconds. */
const KEPT_AT_ONCE = 1_000;
