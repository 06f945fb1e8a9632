import { asBuffer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { CommitInParts, DeletedRecords, FastBackend } from "../../port/fast-paths.ts";
import type {
  BackendStat,
  Bucket,
  Capabilities,
  DefragmentProgress,
  EngineCounters,
  Op,
  OpenOptions,
  View,
} from "../../port/port.ts";
import { unseal } from "../../shared/checksum/record-checksum.ts";
import { checkOps } from "../../shared/commit/check-ops.ts";
import { commitInParts } from "../../shared/commit/commit-in-parts.ts";
import { CommitThread } from "../../shared/commit/commit-thread.ts";
import { type AnyOps, totalsOf } from "../../shared/commit/packed-ops.ts";
import type { ValueEncoding } from "../../shared/compression/value-encoding.ts";
import { toBackendError } from "../../shared/errors/backend-errors.ts";
import { receivedError } from "../../shared/errors/sent-error.ts";
import { warnOfUnusedSpace } from "../../shared/errors/unused-space.ts";
import { EstimatedSize, filesBytes } from "../../shared/lifecycle/estimated-size.ts";
import { Lifecycle } from "../../shared/lifecycle/lifecycle.ts";
import { ColdReads } from "../../shared/prefetch/cold-reads.ts";
import { ReadAhead } from "../../shared/prefetch/read-ahead.ts";
import { ScanThread } from "../../shared/scan/scan-thread.ts";
import type { VerifyMessage } from "../../shared/scan/serve-verification.ts";
import { ThreadView } from "../../shared/scan/thread-view.ts";
import { EngineThread } from "../../shared/thread/engine-thread.ts";
import { countersOf } from "./counters.ts";
import { type DefragmentHost, defragment, reclaim } from "./defragment.ts";
import { BlockHints } from "./format/block-hints.ts";
import { BlockIndexes } from "./format/block-indexes.ts";
import { Manifest } from "./format/manifest.ts";
import { withBuffers } from "./format/version-edit.ts";
import { KeyScratch, rangeOfKey } from "./key-codec.ts";
import {
  LEVELDB_BACKLOG_POLL_MS,
  LEVELDB_DELETED_BYTES,
  LEVELDB_RECLAIM_BYTES_MIN,
  LEVELDB_RECLAIM_PARTS,
  LEVELDB_VIEWS_WAIT_MS,
} from "./limits.ts";
import type { LeveldbStore } from "./open-store.ts";
import { type LinkedTables, oldLinks, releaseLinks, removeLinks } from "./recovery/table-links.ts";
import { UnverifiedTables } from "./recovery/unverified-tables.ts";
import type { LeveldbSettings } from "./settings.ts";
import type { Results, StoreThreadData, Work } from "./thread/messages.ts";

export const CAPABILITIES: Capabilities = {
  persistent: true,
  blindDeletes: true,
};

/** Startup work that continues in the background once the store is open. */
interface LeftToDo {
  /** The tables whose large part remains to be verified, if any. */
  readonly unverified: LinkedTables | undefined;
  /** Directories of hard links to remove. */
  readonly leftovers: readonly string[];
}

export interface LeveldbBackendOptions extends LeftToDo {
  readonly warn: OpenOptions["warn"];
  readonly values: ValueEncoding;
  readonly settings: LeveldbSettings;
}

/** The two uses of the store's one worker thread. */
interface StoreThread {
  readonly commits: CommitThread<Work, unknown>;
  readonly scans: ScanThread;
}

/**
 * A store in LevelDB. All buckets share one key space, with a prefix byte each; a commit is one
 * synced batch. Reads run in this thread, commits and scans in a worker that shares the LevelDB.
 */
export class LeveldbBackend implements FastBackend {
  readonly capabilities = CAPABILITIES;
  readonly #directory: string;
  readonly #warn: OpenOptions["warn"];
  readonly #store: LeveldbStore;
  readonly #values: ValueEncoding;
  readonly #settings: LeveldbSettings;
  readonly #size: EstimatedSize;
  readonly #lifecycle: Lifecycle;
  readonly #scratch = new KeyScratch();
  readonly #coldReads: ColdReads;
  readonly #indexes = new BlockIndexes();
  #hints: BlockHints | undefined;
  /** The tables that the store was opened with, until the worker has verified all of them. */
  #unverified: UnverifiedTables | undefined;
  /** The directory of hard links that keeps these tables. */
  readonly #links: string | undefined;
  readonly #leftoversGone: Promise<void>;
  #startedThread: StoreThread | undefined;
  /** What commits have changed since the space of deleted records was last reclaimed. */
  #changedBytes = 0;
  /** Bytes deleted since then, as reported by `noteDeleted`. */
  #deletedBytes = 0;
  /** How long `CommitThrottle` has delayed commits. */
  #throttledMs = 0;

  private constructor(
    directory: string,
    store: LeveldbStore,
    options: LeveldbBackendOptions & { readonly size: EstimatedSize },
  ) {
    const { size, unverified, leftovers, warn, values } = options;
    this.#directory = directory;
    this.#warn = warn;
    this.#values = values;
    this.#settings = options.settings;
    this.#store = store;
    this.#size = size;
    this.#lifecycle = new Lifecycle(directory, {
      warn,
      onDefragmented: () => this.#reclaimWhenDue(),
    });
    this.#coldReads = new ColdReads(new ReadAhead({ warn, isUrgent: true }));
    this.#leftoversGone = this.#removeLeftovers(leftovers);
    this.#links = unverified?.links;
    if (unverified === undefined) return;
    this.#unverified = new UnverifiedTables(directory, unverified, this.#indexes);
    this.#thread(unverified);
  }

  static async create(
    directory: string,
    store: LeveldbStore,
    options: LeveldbBackendOptions,
  ): Promise<LeveldbBackend> {
    const size = sizeOfStore(directory);
    await size.measure();
    return new LeveldbBackend(directory, store, { ...options, size });
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    this.#lifecycle.health.check();
    const sample = this.#coldReads.before();
    if (this.#unverified !== undefined && bucket === "key") this.#checkBlocks(key);
    let stored: Buffer | undefined;
    try {
      stored = this.#store.getSync(this.#scratch.stored(bucket, key));
    } catch (error) {
      throw toBackendError(error, this.#directory);
    }
    this.#coldReads.after(sample);
    if (stored === undefined) return undefined;
    return unseal({ bucket, key, stored, file: this.#directory });
  }

  commit(ops: readonly Op[], onCopied?: () => void): Promise<void> {
    checkOps(ops);
    return this.#commit(ops, onCopied);
  }

  commitInParts(bytes: number): CommitInParts {
    return commitInParts(bytes, (ops) => this.#commit(ops));
  }

  noteDeleted({ bytes }: DeletedRecords): void {
    this.#deletedBytes += bytes;
    this.#reclaimWhenDue();
  }

  view(): Promise<View> {
    const { health } = this.#lifecycle;
    return this.#lifecycle.openView((onClose) =>
      ThreadView.open({ scans: this.#thread().scans, health, hasFiles: true, onClose }),
    );
  }

  stat(): BackendStat {
    this.#lifecycle.health.check();
    const sizeBytes = this.#size.bytes;
    return { sizeBytes, sizeInUseBytes: sizeBytes };
  }

  counters(): EngineCounters {
    this.#lifecycle.health.check();
    const throttled = { write_throttle_seconds_total: this.#throttledMs / 1000 };
    return { ...countersOf(this.#store, this.#settings), ...throttled };
  }

  defragment(
    onProgress: (progress: DefragmentProgress) => void,
    maySkipPauses?: () => boolean,
  ): Promise<void> {
    return this.#lifecycle.defragment(async () => {
      await this.#defragment((host) => defragment(host, onProgress, maySkipPauses));
      await this.#replacedChecked();
    });
  }

  /**
   * Waits until replaced tables are verified, since their links hold the space until then. A scan
   * may pause the verification, so the wait is bounded while views are open.
   */
  async #replacedChecked(): Promise<void> {
    let viewedMs = 0;
    while (this.#unverified !== undefined && viewedMs < LEVELDB_VIEWS_WAIT_MS) {
      viewedMs = this.#lifecycle.viewCount > 0 ? viewedMs + LEVELDB_BACKLOG_POLL_MS : 0;
      this.#lifecycle.health.check();
      this.#lifecycle.defragmentation.check();
      await this.#lifecycle.defragmentation.rest(LEVELDB_BACKLOG_POLL_MS);
    }
  }

  close(): Promise<void> {
    return this.#lifecycle.close(() => this.#release());
  }

  async #release(): Promise<void> {
    await this.#startedThread?.commits.close();
    this.#hints?.close();
    this.#unverified?.close();
    await this.#leftoversGone;
    // Includes links that the worker was removing. Must not fail if the directory is gone.
    const leftovers = await oldLinks(this.#directory, this.#links).catch(this.#warnOfUnusedSpace);
    await this.#removeLeftovers(leftovers ?? []);
    await this.#size.close();
    await this.#store.close();
    if (this.#links === undefined) return;
    await releaseLinks(this.#directory, this.#links).catch(this.#warnOfUnusedSpace);
  }

  get isCold(): boolean {
    return this.#coldReads.isCold;
  }

  readAhead(keys: readonly Buffer[]): void {
    this.#lifecycle.health.check();
    this.#hints ??= new BlockHints({
      directory: this.#directory,
      clock: nodeClock,
      indexes: this.#indexes,
      liveTables: async () => (await this.#ask({ kind: "tables" })).map(withBuffers),
    });
    try {
      this.#coldReads.readAhead(keys.length, (by) => this.#hints!.give(by, keys));
    } catch (error) {
      throw toBackendError(error, this.#directory);
    }
  }

  #commit(ops: AnyOps, onCopied?: () => void): Promise<void> {
    const earlier = this.#lifecycle.writesSettled();
    return this.#lifecycle.write(async () => {
      const { count, deletions, bytes: ownBytes } = totalsOf(ops);
      // An empty commit has nothing to write, but must not settle before earlier ones.
      if (count === 0) return earlier;
      // Each stored key has a one-byte bucket prefix.
      const bytes = count + ownBytes;
      const written = this.#thread().commits.commit(ops);
      onCopied?.();
      const throttledMs = (await written) as number;
      this.#throttledMs += throttledMs;
      this.#size.grow(bytes);
      this.#changedBytes += bytes + deletions * LEVELDB_DELETED_BYTES;
      this.#reclaimWhenDue();
    });
  }

  #reclaimWhenDue(): void {
    const enough = Math.max(LEVELDB_RECLAIM_BYTES_MIN, this.#size.bytes / LEVELDB_RECLAIM_PARTS);
    if (Math.max(this.#changedBytes, this.#deletedBytes) < enough) return;
    const { defragmentation } = this.#lifecycle;
    defragmentation.runInBackground(() => {
      this.#changedBytes = 0;
      this.#deletedBytes = 0;
      // A requested defragmentation takes over the remaining work.
      return this.#defragment((host) => reclaim(host, () => !defragmentation.isRequestWaiting));
    });
  }

  async #defragment(work: (host: DefragmentHost) => Promise<void>): Promise<void> {
    const totalBytes = this.#size.bytes;
    try {
      await work({
        store: this.#store,
        directory: this.#directory,
        totalBytes,
        grownBytes: () => this.#size.bytes - totalBytes,
        steps: this.#lifecycle.defragmentation,
        spanCommits: (isOn) => this.#ask({ kind: "span", isOn }),
        commitNothing: async () => void (await this.#thread().commits.commit([])),
        cutTables: async (partBytes) => (await this.#ask({ kind: "cut", partBytes })).map(asBuffer),
        backlog: () => this.#ask({ kind: "backlog" }),
        unusedShare: ({ gte, lt }) => this.#ask({ kind: "unused", gte, lt }),
      });
      await this.#size.settled();
      await this.#size.measure();
    } catch (error) {
      throw toBackendError(error, this.#directory);
    }
  }

  /** Verifies the blocks that LevelDB may read for a key, since it does not check them itself. */
  #checkBlocks(key: Uint8Array): void {
    try {
      this.#unverified!.check(rangeOfKey("key", key));
    } catch (error) {
      throw this.#lifecycle.health.fail(toBackendError(error, this.#directory));
    }
  }

  #receive(message: VerifyMessage): void {
    if (message.kind === "corrupt") this.#lifecycle.health.fail(receivedError(message.error));
    else if (message.kind === "verified") {
      this.#unverified?.close();
      this.#unverified = undefined;
    }
  }

  #ask<Asked extends Work>(work: Asked): Promise<Results[Asked["kind"]]> {
    return this.#thread().commits.ask(work) as Promise<Results[Asked["kind"]]>;
  }

  /** The worker, started on first use. */
  #thread(unverified?: LinkedTables): StoreThread {
    if (this.#startedThread !== undefined) return this.#startedThread;
    const directory = this.#directory;
    const { location } = this.#store;
    const thread = new EngineThread({
      script: new URL("./thread/worker.ts", import.meta.url),
      workerData: {
        directory,
        location,
        values: this.#values,
        unverified,
      } satisfies StoreThreadData,
      file: directory,
      warn: this.#warn,
    });
    thread.listen({
      onMessage: (message) => this.#receive(message as VerifyMessage),
      onExit: (error) => {
        if (this.#unverified !== undefined) this.#lifecycle.health.fail(error);
      },
    });
    this.#startedThread = { commits: new CommitThread(thread), scans: new ScanThread(thread) };
    return this.#startedThread;
  }

  /** A leftover only takes space, and the next start tries again. */
  async #removeLeftovers(leftovers: readonly string[]): Promise<void> {
    for (const links of leftovers) await removeLinks(links).catch(this.#warnOfUnusedSpace);
  }

  readonly #warnOfUnusedSpace = (error: unknown): undefined => warnOfUnusedSpace(this.#warn, error);
}

/**
 * Files that the directory listing doesn't count. The sizes of tables come from the manifest. The
 * manifest itself and LevelDB's text log hold no data, and grow until the next start.
 */
const UNCOUNTED = /\.ldb$|^MANIFEST-|^LOG(\.old)?$/;

/**
 * The size of the store in a directory. Tables that only a view still holds don't count: a quota
 * must not fill up with them.
 */
function sizeOfStore(directory: string): EstimatedSize {
  let manifest: Manifest | undefined;
  return new EstimatedSize({
    async measure() {
      manifest ??= Manifest.open(directory);
      const tables = [...(manifest?.read().tables.values() ?? [])];
      const tableBytes = tables.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      return tableBytes + (await filesBytes(directory, UNCOUNTED));
    },
    close: () => manifest?.close(),
  });
}
