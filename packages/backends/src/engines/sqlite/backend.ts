import { closeSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { asBuffer } from "@kvorum/base";
import { memoryLimitBytes, nodeClock } from "@kvorum/base/node";
import type { CommitInParts, FastBackend } from "../../port/fast-paths.ts";
import {
  type BackendStat,
  BUCKETS,
  type Bucket,
  type Capabilities,
  type DefragmentProgress,
  type EngineCounters,
  type Op,
  type OpenOptions,
  type View,
} from "../../port/port.ts";
import { corruptRecord, unseal } from "../../shared/checksum/record-checksum.ts";
import { checkOps } from "../../shared/commit/check-ops.ts";
import { commitInParts } from "../../shared/commit/commit-in-parts.ts";
import type { AnyOps } from "../../shared/commit/packed-ops.ts";
import { isSqliteCorrupt, toBackendError } from "../../shared/errors/backend-errors.ts";
import { IdleCheck } from "../../shared/lifecycle/idle-check.ts";
import { Lifecycle } from "../../shared/lifecycle/lifecycle.ts";
import { FIRST_SCAN_IDLE_CHECK_MS } from "../../shared/limits.ts";
import { ColdReads } from "../../shared/prefetch/cold-reads.ts";
import { ReadAhead } from "../../shared/prefetch/read-ahead.ts";
import type { LazyScanThread } from "../../shared/scan/lazy-scan-thread.ts";
import { ThreadView } from "../../shared/scan/thread-view.ts";
import { BatchLookup } from "./batch-lookup.ts";
import type { Connection, Statement } from "./connection.ts";
import { countersOf } from "./counters.ts";
import { type DefragmentHost, defragment } from "./defragment.ts";
import { PagedTables } from "./format/paged-tables.ts";
import {
  SQLITE_BATCH_KEYS_MIN,
  SQLITE_CACHED_SHARE,
  SQLITE_DELETED_BYTES_MAX,
  SQLITE_MMAP_BYTES,
  SQLITE_VACUUM_WAIT_MS,
  SQLITE_VACUUM_WAL_BYTES_MAX,
  SQLITE_VIEW_WAL_BYTES_MAX,
} from "./limits.ts";
import type { Committer, ViewParameters, WorkDone } from "./messages.ts";

export const CAPABILITIES: Capabilities = {
  persistent: true,
  deletedBytesMax: SQLITE_DELETED_BYTES_MAX,
};

export interface SqliteBackendOptions {
  readonly file: string;
  /**
   * A read-only descriptor of the file. The backend owns it and closes it last, because closing any
   * descriptor of a file drops all POSIX locks that SQLite holds on it in this process. SQLite
   * tracks its own connections in memory. But another program that reads the file with an older
   * SQLite would think itself the last connection, and delete the WAL when it exits.
   */
  readonly descriptor: number;
  readonly committer: Committer;
  readonly scans: LazyScanThread;
  /** For reads on this thread. */
  readonly connection: Connection;
  readonly stat: BackendStat;
  readonly warn: OpenOptions["warn"];
}

/**
 * A store in SQLite, with one table per bucket. Commits run in one worker, scans in another, and
 * reads in this thread.
 *
 * Between commits this thread's connection holds a read transaction. That halves the time of a
 * `get` (2.3 against 5.2 us), because SQLite then takes no locks for each. It holds none while a
 * commit is in flight, so that the worker can restart SQLite's WAL.
 */
export class SqliteBackend implements FastBackend {
  readonly capabilities = CAPABILITIES;
  readonly #file: string;
  readonly #descriptor: number;
  readonly #committer: Committer;
  readonly #scans: LazyScanThread;
  readonly #connection: Connection;
  readonly #lookups: Readonly<Record<Bucket, Statement>>;
  readonly #batchLookup: BatchLookup;
  readonly #begin: Statement;
  readonly #end: Statement;
  readonly #lifecycle: Lifecycle;
  readonly #coldReads: ColdReads;
  readonly #smallBytesMax = Math.min(SQLITE_MMAP_BYTES, memoryLimitBytes() * SQLITE_CACHED_SHARE);
  #pagedTables: PagedTables | undefined;
  #stat: BackendStat;
  #reading = false;
  #writesInFlight = 0;
  #hasCommitted = false;
  /** A defragmentation ended while a view was open, so its checkpoint must be repeated. */
  #owesCheckpoint = false;
  readonly #idleCheck = new IdleCheck(() => this.#endScans(), FIRST_SCAN_IDLE_CHECK_MS);

  constructor(options: SqliteBackendOptions) {
    this.#file = options.file;
    this.#descriptor = options.descriptor;
    this.#committer = options.committer;
    this.#scans = options.scans;
    this.#connection = options.connection;
    this.#stat = options.stat;
    this.#coldReads = new ColdReads(new ReadAhead({ warn: options.warn, isUrgent: true }));
    this.#lifecycle = new Lifecycle(options.file);
    const { connection } = options;
    this.#begin = connection.prepare("BEGIN");
    this.#end = connection.prepare("COMMIT");
    const lookups = BUCKETS.map((bucket) => [
      bucket,
      connection.prepare(`SELECT value FROM "${bucket}" WHERE key = ?`).pluck(),
    ]);
    this.#lookups = Object.fromEntries(lookups) as Record<Bucket, Statement>;
    this.#batchLookup = new BatchLookup(connection);
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    this.#lifecycle.health.check();
    const sample = this.#coldReads.before();
    let stored: unknown;
    try {
      this.#beginReading();
      stored = this.#lookUp(bucket, asBuffer(key));
    } catch (error) {
      throw toBackendError(error, this.#file);
    }
    this.#coldReads.after(sample);
    if (stored === undefined) return undefined;
    // A corrupt row header can turn a blob into a number, a text or null.
    if (!Buffer.isBuffer(stored)) throw corruptRecord(this.#file, bucket, key);
    return unseal({ bucket, key, stored, file: this.#file });
  }

  getMany(keys: readonly Buffer[]): (Uint8Array | undefined)[] {
    const getEach = () => keys.map((key) => this.get("key", key));
    if (keys.length < SQLITE_BATCH_KEYS_MIN) return getEach();
    this.#lifecycle.health.check();
    this.#coldReads.skip(keys.length - 1);
    const sample = this.#coldReads.before();
    let values: Uint8Array[] | undefined;
    try {
      this.#beginReading();
      values = this.#batchLookup.values(keys);
    } catch (error) {
      throw toBackendError(error, this.#file);
    }
    this.#coldReads.after(sample);
    return values ?? getEach();
  }

  #beginReading(): void {
    if (this.#reading || this.#writesInFlight > 0) return;
    this.#begin.run();
    this.#reading = true;
  }

  #lookUp(bucket: Bucket, key: Buffer): unknown {
    try {
      return this.#lookups[bucket].get(key);
    } catch (error) {
      if (!isSqliteCorrupt(error)) throw error;
      return this.#lookups[bucket].get(key);
    }
  }

  commit(ops: readonly Op[], onCopied?: () => void): Promise<void> {
    checkOps(ops);
    return this.#commit(ops, onCopied);
  }

  commitInParts(bytes: number): CommitInParts {
    return commitInParts(bytes, (ops) => this.#commit(ops));
  }

  view(): Promise<View> {
    return this.#lifecycle.openView(async (onClose) => {
      await this.#shortenWal();
      this.#lifecycle.health.check();
      this.#idleCheck.used();
      return ThreadView.open({
        scans: this.#scans.get(),
        parameters: { descriptor: this.#descriptor } satisfies ViewParameters,
        health: this.#lifecycle.health,
        onClose: () => {
          onClose();
          this.#finishDefragmentation();
        },
      });
    });
  }

  stat(): BackendStat {
    this.#lifecycle.health.check();
    return this.#stat;
  }

  counters(): EngineCounters {
    this.#lifecycle.health.check();
    return countersOf(this.#connection);
  }

  defragment(onProgress: (progress: DefragmentProgress) => void): Promise<void> {
    return this.#lifecycle.defragment(() => this.#defragment(onProgress));
  }

  close(): Promise<void> {
    this.#idleCheck.end();
    return this.#lifecycle.close(async () => {
      await this.#scans.started?.terminate();
      this.#connection.close();
      await this.#committer.close();
      closeSync(this.#descriptor);
    });
  }

  /**
   * False for a small store: its memory map is read in large chunks, which soon cache all of it.
   * Source: a 1 GB store read 14,000 records a second that way, and 10,000 with prefetching.
   */
  get isCold(): boolean {
    return this.#coldReads.isCold && this.#stat.sizeBytes > this.#smallBytesMax;
  }

  readAhead(keys: readonly Buffer[]): void {
    this.#lifecycle.health.check();
    try {
      this.#pagedTables ??= new PagedTables(this.#connection, this.#descriptor, "read");
      this.#coldReads.readAhead(keys.length, (by) => this.#pagedTables!.readAhead(by, keys));
    } catch (error) {
      throw toBackendError(error, this.#file);
    }
  }

  /**
   * SQLite's WAL restarts only at a commit that no view overlaps. Back-to-back views, such as those
   * of a watch that catches up, may leave no such gap. So a new view first checkpoints a long WAL.
   */
  async #shortenWal(): Promise<void> {
    // Startup must not wait for the long WAL that a crash has left.
    if (!this.#hasCommitted || this.#lifecycle.viewCount > 0) return;
    if (this.#walBytes() > SQLITE_VIEW_WAL_BYTES_MAX) await this.#checkpoint();
  }

  /** Runs after the commits in flight, and empties SQLite's WAL unless it has readers. */
  #checkpoint(): Promise<void> {
    return this.#write(() => this.#committer.ask("checkpoint"));
  }

  #walBytes(): number {
    return statSync(`${this.#file}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** The commit thread stays: it may hold a failure that has not been reported yet. */
  #endScans(): void {
    if (this.#lifecycle.viewCount === 0) this.#scans.endIfIdle();
  }

  #defragment(onProgress: (progress: DefragmentProgress) => void): Promise<void> {
    const host: DefragmentHost = {
      directory: dirname(this.#file),
      stat: () => this.#stat,
      ask: async (work) => {
        let asked: Promise<WorkDone> | undefined;
        await this.#write(() => {
          asked = this.#committer.ask(work);
          return asked;
        });
        return asked!;
      },
      awaitWalSpace: (report) => this.#awaitWalSpace(report),
      finish: () => {
        this.#owesCheckpoint = this.#lifecycle.viewCount > 0;
        return this.#checkpoint();
      },
    };
    return defragment(host, onProgress);
  }

  /** Only a checkpoint shrinks the file, and without writes none would follow the last view. */
  #finishDefragmentation(): void {
    if (!this.#owesCheckpoint || this.#lifecycle.viewCount > 0 || this.#lifecycle.health.closed)
      return;
    this.#owesCheckpoint = false;
    // An error fails the store, and the next call reports it.
    this.#checkpoint().catch(() => {});
  }

  /**
   * Waits while a view is open and SQLite's WAL is too long. All moved pages stay in the WAL until
   * the view closes, and could fill the disk.
   * @param report called before each poll; may end the wait by throwing
   */
  async #awaitWalSpace(report: () => void): Promise<void> {
    for (;;) {
      report();
      this.#lifecycle.defragmentation.check();
      if (this.#lifecycle.viewCount === 0 || this.#walBytes() <= SQLITE_VACUUM_WAL_BYTES_MAX)
        return;
      await new Promise<void>((resolve) => nodeClock.after(SQLITE_VACUUM_WAIT_MS, resolve));
    }
  }

  #commit(ops: AnyOps, onCopied?: () => void): Promise<void> {
    this.#hasCommitted = true;
    return this.#write(() => {
      const written = this.#committer.commit(ops);
      onCopied?.();
      return written;
    });
  }

  #write(work: () => Promise<BackendStat>): Promise<void> {
    return this.#lifecycle.write(async () => {
      this.#writesInFlight++;
      try {
        if (this.#reading) {
          this.#end.run();
          this.#reading = false;
        }
        this.#stat = await work();
      } finally {
        this.#writesInFlight--;
      }
    });
  }
}
