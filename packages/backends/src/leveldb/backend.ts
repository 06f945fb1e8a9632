import { nodeClock } from "@kvorum/base/node";
import { unseal } from "../checksum/record-checksum.js";
import { checkOps } from "../commit/check-ops.js";
import { commitInParts } from "../commit/commit-in-parts.js";
import { type AnyOps, totalsOf } from "../commit/packed-ops.js";
import type { ValueEncoding } from "../compression/value-encoding.js";
import { toBackendError } from "../errors/backend-errors.js";
import { receivedError } from "../errors/sent-error.js";
import { warnOfUnusedSpace } from "../errors/unused-space.js";
import type { CommitInParts, DeletedRecords, FastBackend } from "../fast-paths.js";
import { Defragmentation } from "../lifecycle/defragmentation.js";
import type { EstimatedSize } from "../lifecycle/estimated-size.js";
import { Health } from "../lifecycle/health.js";
import {
  LEVELDB_BACKLOG_POLL_MS,
  LEVELDB_DELETED_BYTES,
  LEVELDB_RECLAIM_BYTES_MIN,
  LEVELDB_RECLAIM_PARTS,
  LEVELDB_VIEWS_WAIT_MS,
} from "../limits.js";
import type {
  BackendStat,
  Bucket,
  Capabilities,
  DefragmentProgress,
  Op,
  OpenOptions,
  View,
} from "../port.js";
import { ColdReads } from "../prefetch/cold-reads.js";
import { ReadAhead } from "../prefetch/read-ahead.js";
import type { VerifyMessage } from "../scan/serve-verification.js";
import { ThreadView } from "../scan/thread-view.js";
import { type DefragmentHost, defragment, reclaim } from "./defragment.js";
import { BlockHints } from "./format/block-hints.js";
import { BlockIndexes } from "./format/block-indexes.js";
import { sizeOfStore } from "./format/store-size.js";
import { KeyScratch, rangeOfKey } from "./key-codec.js";
import type { LeveldbStore } from "./open-store.js";
import { type LinkedTables, oldLinks, releaseLinks, removeLinks } from "./repair/table-links.js";
import { UnverifiedTables } from "./repair/unverified-tables.js";
import { StoreThread } from "./thread/store-thread.js";

export const CAPABILITIES: Capabilities = {
  persistent: true,
  onlineDefragment: true,
  compression: true,
  zeroCopyReads: false,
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
  readonly #size: EstimatedSize;
  readonly #health: Health;
  readonly #scratch = new KeyScratch();
  readonly #coldReads: ColdReads;
  readonly #indexes = new BlockIndexes();
  #hints: BlockHints | undefined;
  readonly #views = new Set<ThreadView>();
  /** The tables that the store was opened with, until the worker has verified all of them. */
  #unverified: UnverifiedTables | undefined;
  /** The directory of hard links that keeps these tables. */
  readonly #links: string | undefined;
  readonly #leftoversGone: Promise<void>;
  #startedThread: StoreThread | undefined;
  #lastCommit: Promise<void> = Promise.resolve();
  readonly #defragmentation: Defragmentation;
  /** What commits have changed since the space of deleted records was last reclaimed. */
  #changedBytes = 0;
  /** Bytes deleted since then, as reported by `noteDeleted`. */
  #deletedBytes = 0;
  #reclaiming: Promise<void> | undefined;
  /** A requested defragmentation is waiting for the reclaim to end, and takes over its work. */
  #isDefragmentAsked = false;

  private constructor(
    directory: string,
    store: LeveldbStore,
    options: LeveldbBackendOptions & { readonly size: EstimatedSize },
  ) {
    const { size, unverified, leftovers, warn, values } = options;
    this.#directory = directory;
    this.#warn = warn;
    this.#values = values;
    this.#store = store;
    this.#size = size;
    this.#health = new Health(directory);
    this.#coldReads = new ColdReads(new ReadAhead({ warn, isUrgent: true }));
    this.#defragmentation = new Defragmentation(directory);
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
    this.#health.check();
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
    return this.#beginCommit(ops, onCopied);
  }

  commitInParts(bytes: number): CommitInParts {
    return commitInParts(bytes, (ops) => this.#beginCommit(ops));
  }

  noteDeleted({ bytes }: DeletedRecords): void {
    this.#deletedBytes += bytes;
    this.#reclaimWhenDue(0);
  }

  async view(): Promise<View> {
    this.#health.check();
    const thread = this.#thread().scans;
    const view = new ThreadView({
      thread,
      number: await thread.openView(undefined),
      health: this.#health,
      hasFiles: true,
      onClose: (closed) => this.#views.delete(closed),
    });
    this.#views.add(view);
    return view;
  }

  stat(): BackendStat {
    this.#health.check();
    const sizeBytes = this.#size.bytes;
    return { sizeBytes, sizeInUseBytes: sizeBytes };
  }

  async defragment(
    onProgress: (progress: DefragmentProgress) => void,
    maySkipPauses?: () => boolean,
  ): Promise<void> {
    this.#health.check();
    this.#isDefragmentAsked = true;
    await this.#reclaiming;
    this.#isDefragmentAsked = false;
    await this.#defragmentation.run(async () => {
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
      viewedMs = this.#views.size > 0 ? viewedMs + LEVELDB_BACKLOG_POLL_MS : 0;
      this.#health.check();
      this.#defragmentation.check();
      await this.#defragmentation.rest(LEVELDB_BACKLOG_POLL_MS);
    }
  }

  async close(): Promise<void> {
    await this.#defragmentation.end();
    await this.#lastCommit;
    if (this.#health.closed) return;
    this.#health.close();
    for (const view of this.#views) await view.close();
    await this.#startedThread?.close();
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
    this.#health.check();
    this.#hints ??= new BlockHints({
      directory: this.#directory,
      clock: nodeClock,
      indexes: this.#indexes,
      liveTables: () => this.#thread().liveTables(),
    });
    try {
      this.#coldReads.readAhead(keys.length, (by) => this.#hints!.give(by, keys));
    } catch (error) {
      throw toBackendError(error, this.#directory);
    }
  }

  #beginCommit(ops: AnyOps, onCopied?: () => void): Promise<void> {
    const commit = this.#commit(ops, onCopied);
    this.#lastCommit = commit.catch(() => {});
    return commit;
  }

  async #commit(ops: AnyOps, onCopied: (() => void) | undefined): Promise<void> {
    this.#health.check();
    const { count, deletions, bytes: ownBytes } = totalsOf(ops);
    if (count === 0) return;
    // Each stored key has a one-byte bucket prefix.
    const bytes = count + ownBytes;
    try {
      const written = this.#thread().commit(ops);
      onCopied?.();
      await written;
    } catch (error) {
      throw this.#health.fail(toBackendError(error, this.#directory));
    }
    this.#size.grow(bytes);
    this.#reclaimWhenDue(bytes + deletions * LEVELDB_DELETED_BYTES);
  }

  /** @param changedBytes since the last call */
  #reclaimWhenDue(changedBytes: number): void {
    this.#changedBytes += changedBytes;
    const enough = Math.max(LEVELDB_RECLAIM_BYTES_MIN, this.#size.bytes / LEVELDB_RECLAIM_PARTS);
    const isDue = Math.max(this.#changedBytes, this.#deletedBytes) >= enough;
    if (!isDue || this.#reclaiming !== undefined) return;
    this.#changedBytes = 0;
    this.#deletedBytes = 0;
    const isWanted = (): boolean => !this.#isDefragmentAsked;
    if (!isWanted()) return;
    // A failure here only costs space. If the disk has failed, the next commit reports it.
    this.#reclaiming = this.#defragmentation
      .run(() => this.#defragment((host) => reclaim(host, isWanted)))
      .catch(this.#warnOfUnusedSpace)
      .finally(() => {
        this.#reclaiming = undefined;
        this.#reclaimWhenDue(0);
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
        steps: this.#defragmentation,
        spanCommits: (isOn) => this.#thread().spanCommits(isOn),
        commitNothing: () => this.#thread().commit([]),
        cutTables: (partBytes) => this.#thread().cutTables(partBytes),
        backlog: () => this.#thread().backlog(),
        unusedShare: (part) => this.#thread().unusedShare(part),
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
      throw this.#health.fail(toBackendError(error, this.#directory));
    }
  }

  #receive(message: VerifyMessage): void {
    if (message.kind === "corrupt") {
      this.#health.fail(receivedError(message.error));
      return;
    }
    this.#unverified?.close();
    this.#unverified = undefined;
  }

  /** The worker, started on first use. */
  #thread(unverified?: LinkedTables): StoreThread {
    this.#startedThread ??= new StoreThread({
      directory: this.#directory,
      values: this.#values,
      unverified,
      onUnusedSpace: this.#warnOfUnusedSpace,
      onVerify: (message) => this.#receive(message),
      onGone: (error) => {
        if (this.#unverified !== undefined) this.#health.fail(error);
      },
    });
    return this.#startedThread;
  }

  /** A leftover only takes space, and the next start tries again. */
  async #removeLeftovers(leftovers: readonly string[]): Promise<void> {
    for (const links of leftovers) await removeLinks(links).catch(this.#warnOfUnusedSpace);
  }

  readonly #warnOfUnusedSpace = (error: unknown): undefined => warnOfUnusedSpace(this.#warn, error);
}
