import { toBackendError } from "../common/backend-errors.js";
import { checkOps } from "../common/check-ops.js";
import { ColdReads } from "../common/cold-reads.js";
import { commitInParts } from "../common/commit-in-parts.js";
import type { CommitWarning } from "../common/commit-messages.js";
import { Defragmentation } from "../common/defragmentation.js";
import { Health } from "../common/health.js";
import { IdleCheck } from "../common/idle-check.js";
import { type AnyOps, totalsOf } from "../common/packed-ops.js";
import { Places } from "../common/places.js";
import { ReadAhead } from "../common/read-ahead.js";
import { unsealCopy } from "../common/record-checksum.js";
import { ScanThread } from "../common/scan-thread.js";
import type { VerifyMessage } from "../common/serve-verification.js";
import { Verification } from "../common/verification.js";
import { explainWrite } from "../common/write-error.js";
import type { ValueForm } from "../compression/value-form.js";
import type { CommitInParts, FastBackend } from "../fast-paths.js";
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
import { removeDataInSteps } from "./data-file.js";
import { type DefragmentHost, defragment } from "./defragment.js";
import { type Environment, pinNow, statOf } from "./environment.js";
import { isLongKey, splitLong, storedKey } from "./key-codec.js";
import type { Commits, Result } from "./messages.js";
import { readRecordsAhead } from "./read-records-ahead.js";
import { RecordFinder } from "./record-finder.js";
import { awaitCommits } from "./start-commits.js";
import { type Structure, verifyTables } from "./verify.js";
import { LmdbView } from "./view.js";
import type { ScanThreadData } from "./worker.js";

export const CAPABILITIES: Capabilities = {
  ...{ persistent: true, onlineDefragment: true, compression: false, zeroCopyReads: false },
  deletedBytesMax: LMDB_DELETED_BYTES_MAX,
  // Each commit sorts the list of free pages, twice.
  costlyCommits: true,
};

/**
 * A store in LMDB: commits in one worker, scans in another, reads here. All threads of the process
 * share LMDB's map of the file.
 */
export class LmdbBackend implements FastBackend {
  readonly capabilities = CAPABILITIES;
  readonly #directory: string;
  readonly #warn: OpenOptions["warn"];
  readonly #values: ValueForm;
  readonly #health: Health;
  readonly #coldReads: ColdReads;
  readonly #views = new Set<LmdbView>();
  readonly #viewPlaces = new Places(VIEWS_MAX);
  readonly #threadData: ScanThreadData;
  #startedThread: ScanThread | undefined;
  #startedCommits: Commits | undefined;
  readonly #verification: Verification;
  readonly #finder: RecordFinder | undefined;
  #environment: Environment;
  #stat: BackendStat | undefined;
  #lastHandOver: Promise<unknown> = Promise.resolve();
  #lastCommit: Promise<void> = Promise.resolve();
  /** While set, commits wait for it: the last moments of a defragmentation. */
  #pause: Promise<void> | undefined;
  readonly #defragmentation: Defragmentation;
  readonly #idleCheck = new IdleCheck(() => this.#endThreads());
  #closing = false;
  /** Until the files that were replaced are gone. */
  #retired: Promise<unknown> = Promise.resolve();

  /** @param structure the trees of the file that are to be checked; none in a new store */
  constructor(
    { directory, warn, values }: OpenOptions & { readonly values: ValueForm },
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
      onDamage: (error) => this.#health.fail(error),
    });
    this.#finder = structure && new RecordFinder(file, structure);
    this.#threadData = { file, structure };
    if (structure !== undefined) this.#thread();
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    this.#health.check();
    const { tables, file } = this.#environment;
    const watched = this.#coldReads.before();
    let stored: Uint8Array | undefined;
    try {
      if (!this.#verification.done) stored = this.#findUnverified(bucket, key);
      // The bytes are lmdb-js's own and are overwritten by the next read, hence the copy below.
      stored ??= tables[bucket].getBinaryFast(storedKey(key));
    } catch (error) {
      throw toBackendError(error, file);
    }
    if (stored === undefined) return undefined;
    const value = unsealCopy({ bucket, key, stored, file });
    this.#coldReads.after(watched);
    return isLongKey(key) ? splitLong(value)?.value : value;
  }

  get isCold(): boolean {
    return this.#coldReads.isCold;
  }

  readAhead(keys: readonly Buffer[]): void {
    this.#health.check();
    const { file: path } = this.#environment;
    const pin = pinNow(this.#environment);
    try {
      const place = { path, purpose: "read" } as const;
      this.#coldReads.readAhead(keys.length, (by) => readRecordsAhead(by, place, keys));
    } catch (error) {
      throw toBackendError(error, path);
    } finally {
      pin.done();
    }
  }

  commit(ops: readonly Op[], onCopied?: () => void): Promise<void> {
    checkOps(ops);
    return this.#beginCommit(ops, onCopied);
  }

  commitInParts(bytes: number): CommitInParts {
    return commitInParts(bytes, (ops) => this.#beginCommit(ops));
  }

  async view(): Promise<View> {
    await this.#viewPlaces.take();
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
          this.#viewPlaces.giveBack();
        },
      });
    } catch (error) {
      this.#viewPlaces.giveBack();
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
    mayHurry = (): boolean => false,
  ): Promise<void> {
    this.#health.check();
    await this.#defragmentation.run(() => this.#defragment(onProgress, mayHurry));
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

  /** Undefined when LMDB may be asked: the table is known to be whole by then. */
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

  /** Gives the commit to the thread, after those that were called before. */
  #handOver(ops: AnyOps): Promise<{ readonly written: Promise<Result> }> {
    return this.#withCommits((commits) => {
      const written = commits.commit(ops);
      // Whoever waits for it does so a few turns later.
      written.catch(() => {});
      return { written };
    });
  }

  /** Each takes as much memory as all the rest of a small store. */
  #endThreads(): void {
    if (this.#defragmentation.isUnderWay || !this.#verification.done) return;
    const commits = this.#startedCommits;
    if (commits?.isIdle) {
      this.#startedCommits = undefined;
      // The next commit waits for it, so that there is never a second one that writes.
      this.#lastHandOver = Promise.all([this.#lastHandOver, commits.close()]);
    }
    if (this.#views.size > 0 || !this.#startedThread?.isIdle) return;
    void this.#startedThread.close();
    this.#startedThread = undefined;
  }

  /**
   * Calls `use` with the commit thread, after those who asked before. The thread is started with
   * the first commit, and with the next one after a while without any.
   */
  #withCommits<Value>(use: (commits: Commits) => Value): Promise<Value> {
    const turn = this.#lastHandOver.then(async () => {
      this.#health.check();
      // A commit changes pages, so all of them must be known to be whole.
      if (!this.#verification.done) await this.#thread().held(this.#verification.verified());
      const data = { file: this.#environment.file, isKnownForm: true, values: this.#values };
      this.#startedCommits ??= await awaitCommits(data, this.#warn);
      this.#idleCheck.used();
      return use(this.#startedCommits);
    });
    this.#lastHandOver = turn.catch(() => {});
    return turn;
  }

  /** Started with the first use, as that for commits is: a store that is only written needs none. */
  #thread(): ScanThread {
    this.#idleCheck.used();
    if (this.#startedThread?.isGone) this.#startedThread = undefined;
    this.#startedThread ??= new ScanThread({
      // The built file from both the sources and the build: a worker can't run TypeScript.
      script: new URL("../../dist/lmdb/worker.js", import.meta.url),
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
    mayHurry: () => boolean,
  ): Promise<void> {
    const commits = await this.#withCommits((started) => started);
    let resume = (): void => {};
    const host: DefragmentHost = {
      mayHurry,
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
    // What could not be removed goes when the store is opened again.
    await removeDataInSteps(old.file, () => this.#closing).catch(() => {});
  }
}
