import { checkDirectory } from "../../port/check-directory.ts";
import type { CommitInParts, FastBackend } from "../../port/fast-paths.ts";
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
import { unseal, unsealCopy } from "../../shared/checksum/record-checksum.ts";
import { checkOps } from "../../shared/commit/check-ops.ts";
import { commitInParts } from "../../shared/commit/commit-in-parts.ts";
import { type AnyOps, totalsOf } from "../../shared/commit/packed-ops.ts";
import type { ValueEncoding } from "../../shared/compression/value-encoding.ts";
import { toBackendError } from "../../shared/errors/backend-errors.ts";
import { warnOfUnusedSpace } from "../../shared/errors/unused-space.ts";
import { IdleCheck } from "../../shared/lifecycle/idle-check.ts";
import { Lifecycle } from "../../shared/lifecycle/lifecycle.ts";
import { FIRST_SCAN_IDLE_CHECK_MS } from "../../shared/limits.ts";
import { explainWrite } from "../../shared/os/write-error.ts";
import { ColdReads } from "../../shared/prefetch/cold-reads.ts";
import { ReadAhead } from "../../shared/prefetch/read-ahead.ts";
import { LazyScanThread } from "../../shared/scan/lazy-scan-thread.ts";
import { ThreadView } from "../../shared/scan/thread-view.ts";
import { Verification } from "../../shared/scan/verification.ts";
import { EngineThread } from "../../shared/thread/engine-thread.ts";
import type { Commits } from "./commit/messages.ts";
import { awaitCommits } from "./commit/start-commits.ts";
import { countersOf } from "./counters.ts";
import { removeDataInSteps } from "./data-file.ts";
import { type DefragmentHost, defragment } from "./defragment/defragment.ts";
import { type Environment, pinNow, statOf } from "./environment.ts";
import type { ViewParameters } from "./format/file-view.ts";
import { prefetchRecords } from "./format/prefetch-records.ts";
import { RecordFinder } from "./format/record-finder.ts";
import { type Structure, verifyTables } from "./format/verify.ts";
import { isLongKey, splitLong, storedKey } from "./key-codec.ts";
import { LMDB_DELETED_BYTES_MAX } from "./limits.ts";
import type { ScanThreadData } from "./scan/scan-worker.ts";

export const CAPABILITIES: Capabilities = {
  persistent: true,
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
  readonly hasCheapReads: boolean;
  readonly #directory: string;
  readonly #warn: OpenOptions["warn"];
  readonly #values: ValueEncoding;
  readonly #lifecycle: Lifecycle;
  readonly #coldReads: ColdReads;
  readonly #threadData: ScanThreadData;
  readonly #scans = new LazyScanThread(() => this.#startScanThread());
  #startedCommits: Commits | undefined;
  readonly #verification: Verification;
  readonly #finder: RecordFinder | undefined;
  #environment: Environment;
  #stat: BackendStat | undefined;
  /** While set, commits wait for it: a defragmentation is switching files. */
  #pause: Promise<void> | undefined;
  /** Each thread takes as much memory as the whole of a small store, so an idle one ends. */
  readonly #idleCommits = new IdleCheck(() => this.#endCommits());
  readonly #idleScans = new IdleCheck(() => this.#endScans(), FIRST_SCAN_IDLE_CHECK_MS);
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
    this.hasCheapReads = values === "plain";
    const readAhead = new ReadAhead({ warn, isUrgent: true });
    this.#coldReads = new ColdReads(readAhead);
    this.#environment = environment;
    this.#lifecycle = new Lifecycle(directory);
    this.#verification = new Verification({
      left: structure?.tables.map(({ name }) => name) ?? [],
      check: (bucket) => {
        const tables = structure!.tables.filter(({ name }) => name === bucket);
        for (const _ of verifyTables(file, { meta: structure!.meta, tables }, readAhead));
      },
      onCorruption: (error) => this.#lifecycle.health.fail(error),
    });
    this.#finder = structure && new RecordFinder(file, structure);
    this.#threadData = { file, structure };
    if (structure !== undefined) this.#scans.get();
  }

  get(
    bucket: Bucket,
    key: Uint8Array,
    caller?: { readonly borrows: boolean },
  ): Uint8Array | undefined {
    this.#lifecycle.health.check();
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
    const value = (caller?.borrows ? unseal : unsealCopy)({ bucket, key, stored, file });
    this.#coldReads.after(sample);
    return isLongKey(key) ? splitLong(value)?.value : value;
  }

  commit(ops: readonly Op[], onCopied?: () => void): Promise<void> {
    checkOps(ops);
    return this.#commit(ops, onCopied);
  }

  commitInParts(bytes: number): CommitInParts {
    return commitInParts(bytes, (ops) => this.#commit(ops));
  }

  /**
   * A read transaction pins the current pages, and the scan thread reads them directly. The order
   * matters: the transaction is opened first, so it may be older than the trees that the thread
   * then finds. It pins those too, because LMDB reuses a page only when no open transaction is as
   * old as the one that freed it.
   */
  view(): Promise<View> {
    return this.#lifecycle.openView(async (onClose) => {
      this.#idleScans.used();
      const { file } = this.#environment;
      const verification = this.#verification;
      const scans = this.#scans.get();
      const pin = this.#pin();
      return ThreadView.open({
        scans,
        parameters: { file, isVerified: verification.done } satisfies ViewParameters,
        health: this.#lifecycle.health,
        verification,
        onClose: () => {
          pin.done();
          onClose();
        },
      }).catch((error: unknown) => {
        pin.done();
        throw error;
      });
    });
  }

  stat(): BackendStat {
    this.#lifecycle.health.check();
    this.#stat ??= statOf(this.#environment);
    return this.#stat;
  }

  counters(): EngineCounters {
    this.#lifecycle.health.check();
    return countersOf(this.#environment);
  }

  defragment(
    onProgress: (progress: DefragmentProgress) => void,
    maySkipPauses = (): boolean => false,
  ): Promise<void> {
    return this.#lifecycle.defragment(() => this.#defragment(onProgress, maySkipPauses));
  }

  close(): Promise<void> {
    this.#idleCommits.end();
    this.#idleScans.end();
    return this.#lifecycle.close(async () => {
      await this.#retired;
      await this.#startedCommits?.close();
      await this.#scans.started?.terminate();
      await this.#environment.root.close();
    });
  }

  get isCold(): boolean {
    return this.#coldReads.isCold;
  }

  readAhead(keys: readonly Buffer[]): void {
    this.#lifecycle.health.check();
    const { file: path } = this.#environment;
    const pin = this.#pin();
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

  #pin(): ReturnType<typeof pinNow> {
    try {
      return pinNow(this.#environment);
    } catch (error) {
      throw toBackendError(error, this.#environment.file);
    }
  }

  #commit(ops: AnyOps, onCopied?: () => void): Promise<void> {
    // A pause that begins later waits for this commit.
    const pause = this.#pause;
    return this.#lifecycle.write(async () => {
      await pause;
      const { bytes } = totalsOf(ops);
      try {
        // The promise is wrapped, so that the next commit is sent without waiting for this one.
        const { written } = await this.#withCommits((commits) => ({
          written: commits.commit(ops),
        }));
        onCopied?.();
        this.#stat = (await written).stat;
      } catch (error) {
        const { file } = this.#environment;
        throw await explainWrite(error, { file, directory: this.#directory, bytes });
      }
      this.#environment.root.resetReadTxn();
    });
  }

  #endCommits(): void {
    const { defragmentation, queue } = this.#lifecycle;
    const commits = this.#startedCommits;
    if (defragmentation.isRunning || !commits?.thread.isIdle) return;
    this.#startedCommits = undefined;
    // The next commit waits for the close, so that there are never two writers.
    void queue.run(() => commits.close());
  }

  #endScans(): void {
    if (this.#verification.done && this.#lifecycle.viewCount === 0) this.#scans.endIfIdle();
  }

  /**
   * Calls `use` with the commit thread, in call order. The thread starts with the first commit, and
   * again after an idle period has ended it.
   */
  #withCommits<Value>(use: (commits: Commits) => Value): Promise<Value> {
    return this.#lifecycle.queue.run(async () => {
      this.#lifecycle.health.check();
      // A commit changes pages, so all of them must be verified first.
      if (!this.#verification.done) {
        await this.#scans.get().thread.held(this.#verification.verified());
      }
      const data = { file: this.#environment.file, isKnownForm: true, values: this.#values };
      this.#startedCommits ??= await awaitCommits(data, this.#warn);
      // A volume may have been mounted while the thread started.
      await checkDirectory(this.#directory);
      this.#idleCommits.used();
      return use(this.#startedCommits);
    });
  }

  #startScanThread(): EngineThread {
    const thread = new EngineThread({
      script: new URL("./scan/scan-worker.ts", import.meta.url),
      workerData: this.#verification.done
        ? { ...this.#threadData, structure: undefined }
        : this.#threadData,
      file: this.#directory,
      warn: this.#warn,
    });
    this.#verification.follow(thread);
    return thread;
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
        this.#lifecycle.health.check();
        this.#lifecycle.defragmentation.check();
      },
      fail: (error) => this.#lifecycle.health.fail(error),
      pause: async () => {
        this.#pause = new Promise((resolve) => {
          resume = resolve;
        });
        await this.#lifecycle.writesSettled();
        this.#lifecycle.health.check();
      },
    };
    try {
      const next = await defragment(host, onProgress);
      const old = this.#environment;
      const viewsClosed = this.#lifecycle.viewsClosed();
      this.#environment = next;
      const { stat } = await host.commits.ask({ kind: "move", file: next.file });
      this.#stat = stat;
      this.#retired = Promise.allSettled([
        this.#retired,
        viewsClosed.then(() => this.#retire(old)),
      ]);
    } catch (error) {
      throw toBackendError(error, this.#environment.file);
    } finally {
      this.#pause = undefined;
      resume();
    }
  }

  /** Closes and removes the file that was replaced. No view may need it any more. */
  async #retire(old: Environment): Promise<void> {
    await old.root.close();
    // A file that can't be removed now is removed at the next open.
    await removeDataInSteps(old.file, () => this.#lifecycle.isClosing).catch((error: unknown) =>
      warnOfUnusedSpace(this.#warn, error),
    );
  }
}
