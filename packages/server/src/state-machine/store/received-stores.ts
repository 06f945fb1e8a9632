import { basename } from "node:path";
import type { FastEngine, OpenOptions } from "@kvorum/backends";
import type { ByteSource, RecordBlock } from "@kvorum/backends/recordstream";
import { type LogIndex, messageOf } from "@kvorum/base";
import { storeName } from "../../data-dir/data-dir-paths.ts";
import { removeLargeFile } from "../../data-dir/remove-large-file.ts";
import { fillStore, importRecords, withCheckpoint } from "../../data-dir/snapshot/fill-store.ts";
import { saveFiles } from "../../data-dir/snapshot/save-files.ts";
import type { ArrivingStore } from "../../data-dir/snapshot/send-store.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { receivedDatabasePath } from "../../data-dir/stores/received-marks.ts";
import { StagedStore, type StoreContent } from "../../data-dir/stores/staged-store.ts";
import type { BuiltStore, InstallContext } from "./install-snapshot.ts";

/**
 * Receives leaders' snapshots that arrive as records or files. Each is written straight into its
 * own engine directory, and stays open until it is installed.
 *
 * ```
 *  receive: content -> directory -> mark, durable --+--> take, use
 *                  \-- broken off: removed          +--> discard
 * ```
 */
export class ReceivedStores {
  readonly #context: InstallContext;
  readonly #complete = new Map<LogIndex, BuiltStore>();
  readonly #arriving = new Map<Promise<void>, StoppableSource>();
  #arrivals = 0;
  /**
   * Directories of failed transfers. The cause of the failure may have blocked their removal too.
   */
  readonly #failed: StagedStore[] = [];
  /** Index of the last snapshot that the WAL recorded. Snapshots are installed one at a time. */
  #claimed: LogIndex | undefined;
  /** A store of this index or a later one is in use. */
  #usedIndex: LogIndex = 0;
  /** The index of the store that a start would find, if it came from a snapshot. */
  #adoptedIndex: LogIndex;

  /** @param startIndex the index of the store that the member has started with */
  constructor(context: InstallContext, startIndex: LogIndex) {
    this.#context = context;
    this.#adoptedIndex = startIndex;
  }

  /**
   * Resolves when the store is complete and durable, so that a later start finds it. Two leaders,
   * or two attempts by one, may send the same index; the first complete store is kept.
   * @throws errors of the source and the engine; nothing is left behind then
   */
  async receive(index: LogIndex, { form, source }: ArrivingStore): Promise<void> {
    const stoppable = new StoppableSource(source);
    const openerOf = form === "files" ? openerOfFiles : openerOfRecords;
    const arrival = this.#receive({ index, open: openerOf(stoppable, this.#context) });
    this.#arriving.set(arrival, stoppable);
    try {
      await arrival;
    } finally {
      this.#arriving.delete(arrival);
    }
  }

  /**
   * Call when the WAL records the snapshot. Its store will be installed, whatever else arrives for
   * this index.
   */
  claim(index: LogIndex): void {
    this.#claimed = index;
  }

  /** Hands a complete store over to the caller. */
  take(index: LogIndex): BuiltStore | undefined {
    const store = this.#complete.get(index);
    this.#complete.delete(index);
    return store;
  }

  /** Call when the store of this index is in use. Discards the stores received up to that index. */
  async used(index: LogIndex): Promise<void> {
    this.#usedIndex = Math.max(this.#usedIndex, index);
    for (const received of [...this.#complete.keys()]) {
      if (received <= index) await this.#discard(this.take(received)!);
    }
  }

  /** Call once a start would find the store of this index. */
  adopted(index: LogIndex): void {
    this.#adoptedIndex = index;
  }

  /** Discards a received snapshot that Raft has no use for. */
  async discard(index: LogIndex): Promise<void> {
    const store = index === this.#claimed ? undefined : this.take(index);
    if (store !== undefined) await this.#discard(store);
  }

  /**
   * Removes the db file of a snapshot that the Raft log has passed while it arrived. Files up to
   * the claimed index are left to its install, while that lasts.
   * @throws errors of the file system
   */
  async discardDatabase(index: LogIndex): Promise<void> {
    const { fs, engine, dataDir } = this.#context;
    // A non-persistent engine is rebuilt from this very file at each start.
    if (!engine.capabilities.persistent && index === this.#adoptedIndex) return;
    if (index > this.#adoptedIndex && index <= (this.#claimed ?? 0)) return;
    const path = receivedDatabasePath(dataDir, index);
    if ((await fs.stat(path)) === undefined) return;
    await removeLargeFile(fs, path);
  }

  /** Aborts the transfers in flight and closes the complete stores, which a later start finds. */
  async close(): Promise<void> {
    const arriving = [...this.#arriving];
    for (const [, source] of arriving) source.stop(new StorageError("IO", "the member stops"));
    await Promise.allSettled(arriving.map(([arrival]) => arrival));
    const stores = [...this.#complete.values()];
    this.#complete.clear();
    for (const { backend } of stores) await backend.close();
  }

  async #receive(content: StoreContent): Promise<void> {
    const { index } = content;
    const staged = new StagedStore(this.#context, this.#nameFor(index));
    await this.#removeFailed();
    let store: BuiltStore | undefined;
    try {
      store = { backend: await staged.build(content), directory: staged.directory };
      await staged.markComplete();
    } catch (error) {
      // Report the first error, not those of the cleanup.
      await store?.backend.close().catch(() => {});
      this.#failed.push(staged);
      await this.#removeFailed();
      throw error;
    }
    const isSpare = this.#complete.has(index) || index <= this.#usedIndex;
    if (isSpare) await this.#discard(store);
    else this.#complete.set(index, store);
  }

  async #removeFailed(): Promise<void> {
    const { warn } = this.#context;
    for (const staged of this.#failed.splice(0)) {
      try {
        await staged.abandon({ inSteps: true });
      } catch (error) {
        this.#failed.push(staged);
        warn(`${staged.directory} stays until the next snapshot or start: ${messageOf(error)}`);
      }
    }
  }

  /** A directory name that differs from the one in use and from those of other transfers. */
  #nameFor(index: LogIndex): string {
    const inUse = basename(this.#context.dataDir.engineDirectory);
    let name: string;
    do {
      this.#arrivals++;
      name = storeName(index, this.#arrivals.toString(16));
    } while (name === inUse);
    return name;
  }

  async #discard({ backend, directory }: BuiltStore): Promise<void> {
    await backend.close();
    await new StagedStore(this.#context, basename(directory)).abandon({ inSteps: true });
  }
}

type OpenContent = StoreContent["open"];

/** Fills a new store from a record stream, and writes its index checkpoint if it is large. */
export function openerOfRecords(
  source: ByteSource,
  { fs, engine, warn }: Pick<InstallContext, "fs" | "engine"> & Pick<OpenOptions, "warn">,
  onBlock?: (block: RecordBlock) => void,
): OpenContent {
  const { takesCompressed }: FastEngine = engine;
  return (directory) => {
    const fill = withCheckpoint({ fs, directory }, (importer, index) =>
      importRecords(source, importer, {
        takesCompressed,
        onBlock(block) {
          index.add(block.bucket, block);
          onBlock?.(block);
        },
      }),
    );
    return fillStore(engine, { directory, warn, fill });
  };
}

/** Opens a store from received files, which include the leader's index checkpoint. */
function openerOfFiles(source: ByteSource, { fs, engine, warn }: InstallContext): OpenContent {
  return async (directory) => {
    await saveFiles(source, { fs, directory });
    return engine.open({ directory, warn });
  };
}

/** A byte source that the member can stop: a pending read then rejects at once. */
export class StoppableSource implements ByteSource {
  readonly #source: ByteSource;
  #reject: (error: StorageError) => void = () => {};
  #error: StorageError | undefined;

  constructor(source: ByteSource) {
    this.#source = source;
  }

  read(count: number): Promise<Buffer> {
    return this.#unlessStopped(() => this.#source.read(count));
  }

  end(): Promise<void> {
    return this.#unlessStopped(() => this.#source.end());
  }

  stop(error: StorageError): void {
    this.#error = error;
    this.#reject(error);
  }

  /** One read runs at a time. `Promise.race` with a long-lived promise would retain all bytes. */
  #unlessStopped<Value>(step: () => Promise<Value>): Promise<Value> {
    if (this.#error !== undefined) return Promise.reject(this.#error);
    return new Promise<Value>((resolve, reject) => {
      this.#reject = reject;
      step().then(resolve, reject);
    });
  }
}
