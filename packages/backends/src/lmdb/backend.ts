import { Semaphore } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { unsealCopy } from "../checksum/record-checksum.js";
import { checkOps } from "../commit/check-ops.js";
import { commitInParts } from "../commit/commit-in-parts.js";
import type { CommitWarning } from "../commit/commit-messages.js";
import { type AnyOps, totalsOf } from "../commit/packed-ops.js";
import type { ValueEncoding } from "../compression/value-encoding.js";
import { toBackendError } from "../errors/backend-errors.js";
import { warnOfUnusedSpace } from "../errors/unused-space.js";
import { explainWrite } from "../errors/write-error.js";
import type { CommitInParts, FastBackend } from "../fast-paths.js";
import { Defragmentation } from "../lifecycle/defragmentation.js";
import { Health } from "../lifecycle/health.js";
import { IdleCheck } from "../lifecycle/idle-check.js";
import { LMDB_DELETED_BYTES_MAX, VIEWS_MAX } from "../limits.js";
import {
  BackendError,
  type BackendStat,
  type Bucket,
  type Capabilities,
  type DefragmentProgress,
  type Op,
  type OpenOptions,
  type View,
} from "../port.js";
import { ColdReads } from "../prefetch/cold-reads.js";
import { ReadAhead } from "../prefetch/read-ahead.js";
import { ScanThread } from "../scan/scan-thread.js";
import type { VerifyMessage } from "../scan/serve-verification.js";
import { Verification } from "../scan/verification.js";
import type { Commits, Result } from "./commit/messages.js";
import { awaitCommits } from "./commit/start-commits.js";
import { removeDataInSteps } from "./data-file.js";
import { type DefragmentHost, defragment } from "./defragment/defragment.js";
import { type Environment, pinNow, statOf } from "./environment.js";
import { prefetchRecords } from "./format/prefetch-records.js";
import { RecordFinder } from "./format/record-finder.js";
import { type Structure, verifyTables } from "./format/verify.js";
import { isLongKey, splitLong, storedKey } from "./key-codec.js";
import type { ScanThreadData } from "./scan/scan-worker.js";
import { LmdbView } from "./scan/view.js";

export const CAPABILITIES: Capabilities = {
  persistent: true,
  onlineDefragment: true,
  compression: false,
  zeroCopyReads: false,
  deletedBytesMax: LMDB_DELETED_BYTES_MAX,
  // Each commit sorts the list of free pages, twice.
  costlyCommits: true,
};

/**
 * A store in LMDB. Commits run in one worker, scans in another, and reads in this thread. All
 * threads share LMDB's memory map of the file.
 */
export class LmdbBackend implements FastBackend {
  readonly capabilities = CAPABILITIES;
  readonly #directory: string;
  readonly #warn: OpenOptions["warn"];
  readonly #values: ValueEncoding;
  readonly #health: Health;
  readonly #coldReads: ColdReads;
  readonly #views = new Set<LmdbView>();
  readonly #viewSlots = new Semaphore("engine_views", VIEWS_MAX, nodeClock);
  readonly #threadData: ScanThreadData;
  #startedThread: ScanThread | undefined;
  #startedCommits: Commits | undefined;
  readonly #verification: Verification;
  readonly #finder: RecordFinder | undefined;
  #environment: Environment;
  #stat: BackendStat | undefined;
  #lastHandOver: Promise<unknown> = Promise.resolve();
  #lastCommit: Promise<void> = Promise.resolve();
  /** While set, commits wait for it: a defragmentation is switching files. */
  #pause: Promise<void> | undefined;
  readonly #defragmentation: Defragmentation;
  readonly #idleCheck = new IdleCheck(() => this.#endThreads());
  #closing = false;
  /** Settles when the files replaced by defragmentations have been removed. */
  #retired: Promise<unknown> = Promise.resolve();

  /** @param structure the trees of the file that remain to be verified; undefined if none */
  constructor(
    { directory, warn, values }: OpenOptions & { readonly values: ValueEncoding },
    environment: Environment,
    structure: Structure | undefined,
  ) {
    const { file } = environment;
    this.#directory = directory;
    this.#warn = warn;
    this.#values = values;
    const readAhead = new ReadAhead({ warn, isUrgent: true });
    this.#coldReads = new ColdReads(readAhead);
    this.#environment = environment;
    this.#health = new Health(directory);
    this.#defragmentation = new Defragmentation(directory);
    this.#verification = new Verification({
      left: structure?.tables.map(({ name }) => name) ?? [],
      check: (bucket) => {
        const tables = structure!.tables.filter(({ name }) => name === bucket);
        for (const _ of verifyTables(file, { meta: structure!.meta, tables }, readAhead));
      },
      onCorruption: (error) => this.#health.fail(error),
    });
    this.#finder = structure && new RecordFinder(file, structure);
    this.#threadData = { file, structure };
    if (structure !== undefined) this.#thread();
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    this.#health.check();
    const { tables, file } = this.#environment;
    const sample = this.#coldReads.before();
    let stored: Uint8Array | undefined;
    try {
      if (!this.#verification.done) stored = this.#findUnverified(bucket, key);
      // lmdb-js reuses these bytes for the next read, hence the copy below.
      stored ??= tables[bucket].getBinaryFast(storedKey(key));
    } catch (error) {
      throw toBackendError(error, file);
    }
    if (stored === undefined) return undefined;
    const value = unsealCopy({ bucket, key, stored, file });
    this.#coldReads.after(sample);
    return isLongKey(key) ? splitLong(value)?.value : value;
  }

  commit(ops: readonly Op[], onCopied?: () => void): Promise<void> {
    checkOps(ops);
    return this.#beginCommit(ops, onCopied);
  }

  commitInParts(bytes: number): CommitInParts {
    return commitInParts(bytes, (ops) => this.#beginCommit(ops));
  }

  async view(): Promise<View> {
    await this.#viewSlots.acquire();
    let view: LmdbView;
    try {
      this.#health.check();
      view = new LmdbView({
        environment: this.#environment,
        health: this.#health,
        thread: this.#thread(),
        verification: this.#verification,
        onClose: (closed) => {
          this.#views.delete(closed);
          this.#viewSlots.release();
        },
      });
    } catch (error) {
      this.#viewSlots.release();
      throw error;
    }
    this.#views.add(view);
    await view.freeze();
    return view;
  }

  stat(): BackendStat {
    this.#health.check();
    this.#stat ??= statOf(this.#environment);
    return this.#stat;
  }

  async defragment(
    onProgress: (progress: DefragmentProgress) => void,
    maySkipPauses = (): boolean => false,
  ): Promise<void> {
    this.#health.check();
    await this.#defragmentation.run(() => this.#defragment(onProgress, maySkipPauses));
  }

  async close(): Promise<void> {
    this.#closing = true;
    this.#idleCheck.end();
    await this.#defragmentation.end();
    await this.#lastCommit;
    if (this.#health.closed) return;
    this.#health.close();
    for (const view of this.#views) await view.close();
    await this.#retired;
    await this.#lastHandOver;
    await this.#startedCommits?.close();
    await this.#startedThread?.close();
    this.#verification.fail(new BackendError("CLOSED", `${this.#directory}: the store is closed`));
    await this.#environment.root.close();
  }

  get isCold(): boolean {
    return this.#coldReads.isCold;
  }

  readAhead(keys: readonly Buffer[]): void {
    this.#health.check();
    const { file: path } = this.#environment;
    const pin = pinNow(this.#environment);
    try {
      const target = { path, purpose: "read" } as const;
      this.#coldReads.readAhead(keys.length, (by) => prefetchRecords(by, target, keys));
    } catch (error) {
      throw toBackendError(error, path);
    } finally {
      pin.done();
    }
  }

  /**
   * Finds a record without LMDB. If it finds none, it verifies the table so that LMDB can be asked.
   */
  #findUnverified(bucket: Bucket, key: Uint8Array): Buffer | undefined {
    const stored = this.#finder!.find(bucket, storedKey(key));
    if (stored === undefined) this.#verification.ensure(bucket);
    return stored;
  }

  #beginCommit(ops: AnyOps, onCopied?: () => void): Promise<void> {
    const begin = (): Promise<void> => this.#commit(ops, onCopied);
    const commit = this.#pause === undefined ? begin() : this.#pause.then(begin);
    this.#lastCommit = commit.catch(() => {});
    return commit;
  }

  async #commit(ops: AnyOps, onCopied: (() => void) | undefined): Promise<void> {
    this.#health.check();
    const { bytes } = totalsOf(ops);
    try {
      const { written } = await this.#handOver(ops);
      onCopied?.();
      const { stat } = await written;
      this.#stat = stat;
    } catch (error) {
      const { file } = this.#environment;
      const reason = await explainWrite(error, { file, directory: this.#directory, bytes });
      throw this.#health.fail(reason);
    }
    this.#environment.root.resetReadTxn();
  }

  /** Sends the commit to the thread, in call order. */
  #handOver(ops: AnyOps): Promise<{ readonly written: Promise<Result> }> {
    return this.#withCommits((commits) => {
      const written = commits.commit(ops);
      // The caller awaits it a few microtasks later; until then, avoid an unhandled rejection.
      written.catch(() => {});
      return { written };
    });
  }

  /** Ends idle threads: each takes as much memory as the whole of a small store. */
  #endThreads(): void {
    if (this.#defragmentation.isRunning || !this.#verification.done) return;
    const commits = this.#startedCommits;
    if (commits?.isIdle) {
      this.#startedCommits = undefined;
      // The next commit waits for the close, so that there are never two writers.
      this.#lastHandOver = Promise.all([this.#lastHandOver, commits.close()]);
    }
    if (this.#views.size > 0 || !this.#startedThread?.isIdle) return;
    void this.#startedThread.close();
    this.#startedThread = undefined;
  }

  /**
   * Calls `use` with the commit thread, in call order. The thread starts with the first commit, and
   * again after an idle period has ended it.
   */
  #withCommits<Value>(use: (commits: Commits) => Value): Promise<Value> {
    const task = this.#lastHandOver.then(async () => {
      this.#health.check();
      // A commit changes pages, so all of them must be verified first.
      if (!this.#verification.done) await this.#thread().held(this.#verification.verified());
      const data = { file: this.#environment.file, isKnownForm: true, values: this.#values };
      this.#startedCommits ??= await awaitCommits(data, this.#warn);
      this.#idleCheck.used();
      return use(this.#startedCommits);
    });
    this.#lastHandOver = task.catch(() => {});
    return task;
  }

  /** The scan thread, started on first use: a store that is only written needs none. */
  #thread(): ScanThread {
    this.#idleCheck.used();
    if (this.#startedThread?.isGone) this.#startedThread = undefined;
    this.#startedThread ??= new ScanThread({
      // Always the built file, even when run from source: a worker can't run TypeScript.
      script: new URL("../../dist/lmdb/scan/scan-worker.js", import.meta.url),
      workerData: this.#verification.done
        ? { ...this.#threadData, structure: undefined }
        : this.#threadData,
      reusesMemory: true,
      file: this.#directory,
      onOther: (other) => {
        const message = other as VerifyMessage | CommitWarning;
        if ("warning" in message) this.#warn?.(message.warning);
        else this.#verification.receive(message);
      },
      onGone: (error) => this.#verification.fail(error),
    });
    return this.#startedThread;
  }

  async #defragment(
    onProgress: (progress: DefragmentProgress) => void,
    maySkipPauses: () => boolean,
  ): Promise<void> {
    const commits = await this.#withCommits((started) => started);
    let resume = (): void => {};
    const host: DefragmentHost = {
      maySkipPauses,
      directory: this.#directory,
      environment: this.#environment,
      commits,
      check: () => {
        this.#health.check();
        this.#defragmentation.check();
      },
      fail: (error) => this.#health.fail(error),
      pause: async () => {
        this.#pause = new Promise((resolve) => {
          resume = resolve;
        });
        await this.#lastCommit;
        this.#health.check();
      },
    };
    try {
      const next = await defragment(host, onProgress);
      const old = this.#environment;
      this.#environment = next;
      const { stat } = await host.commits.ask({ kind: "move", file: next.file });
      this.#stat = stat;
      this.#retired = Promise.allSettled([this.#retired, this.#retire(old)]);
    } catch (error) {
      throw toBackendError(error, this.#environment.file);
    } finally {
      this.#pause = undefined;
      resume();
    }
  }

  /** Closes and removes the file that was replaced, once no view needs it. */
  async #retire(old: Environment): Promise<void> {
    const views = [...this.#views].filter((view) => view.environment === old);
    await Promise.all(views.map((view) => view.closed));
    await old.root.close();
    // A file that can't be removed now is removed at the next open.
    await removeDataInSteps(old.file, () => this.#closing).catch((error: unknown) =>
      warnOfUnusedSpace(this.#warn, error),
    );
  }
}
