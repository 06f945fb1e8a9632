import { closeSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { asBuffer } from "@kvorum/base";
import { memoryLimitBytes, nodeClock } from "@kvorum/base/node";
import { toBackendError } from "../common/backend-errors.js";
import { checkOps } from "../common/check-ops.js";
import { ColdReads } from "../common/cold-reads.js";
import { commitInParts } from "../common/commit-in-parts.js";
import { Defragmentation } from "../common/defragmentation.js";
import { Health } from "../common/health.js";
import { IdleCheck } from "../common/idle-check.js";
import type { AnyOps } from "../common/packed-ops.js";
import { Places } from "../common/places.js";
import { ReadAhead } from "../common/read-ahead.js";
import { damagedRecord, unseal } from "../common/record-checksum.js";
import type { ScanThread } from "../common/scan-thread.js";
import { ThreadView } from "../common/thread-view.js";
import type { CommitInParts, FastBackend } from "../fast-paths.js";
import { VIEWS_MAX } from "../limits.js";
import {
  type BackendStat,
  BUCKETS,
  type Bucket,
  type Capabilities,
  type DefragmentProgress,
  type Op,
  type OpenOptions,
  type View,
} from "../port.js";
import type { Connection, Statement } from "./connection.js";
import { type DefragmentHost, defragment } from "./defragment.js";
import {
  SQLITE_CACHED_SHARE,
  SQLITE_DELETED_BYTES_MAX,
  SQLITE_MMAP_BYTES,
  SQLITE_VACUUM_JOURNAL_BYTES_MAX,
  SQLITE_VACUUM_WAIT_MS,
  SQLITE_VIEW_JOURNAL_BYTES_MAX,
} from "./limits.js";
import type { Committer, ViewParameters } from "./messages.js";
import { PagedTables } from "./paged-tables.js";

export const CAPABILITIES: Capabilities = {
  ...{ persistent: true, onlineDefragment: true, compression: false, zeroCopyReads: false },
  deletedBytesMax: SQLITE_DELETED_BYTES_MAX,
};

export interface SqliteBackendOptions {
  readonly file: string;
  /**
   * Of the file, for reading; taken over. POSIX locks belong to a process: when it closes any
   * descriptor of a file, it loses all that SQLite holds there. Between its own connections SQLite
   * keeps account in memory. But a program with an older SQLite that merely reads the file would
   * take itself for the last one, and delete the journal when it leaves. So this is closed last.
   */
  readonly descriptor: number;
  readonly committer: Committer;
  readonly scans: ScanThread | undefined;
  /** Starts another one, once that was ended for want of work. */
  readonly startScans: () => ScanThread;
  /** For reads on this thread. */
  readonly connection: Connection;
  readonly stat: BackendStat;
  readonly warn: OpenOptions["warn"];
}

/**
 * A store in SQLite: a table a bucket, commits in one worker, scans in another, reads here.
 *
 * Between commits this thread's connection holds a read transaction, which halves the time of a
 * `get` (2.3 against 5.2 us), because SQLite then takes no locks for each. While a commit is under
 * way it holds none, so that the worker can begin the journal anew.
 */
export class SqliteBackend implements FastBackend {
  readonly capabilities = CAPABILITIES;
  readonly #file: string;
  readonly #descriptor: number;
  readonly #committer: Committer;
  readonly #startScans: () => ScanThread;
  #startedScans: ScanThread | undefined;
  readonly #connection: Connection;
  readonly #lookups: Readonly<Record<Bucket, Statement>>;
  readonly #begin: Statement;
  readonly #end: Statement;
  readonly #health: Health;
  readonly #coldReads: ColdReads;
  readonly #smallBytesMax = Math.min(SQLITE_MMAP_BYTES, memoryLimitBytes() * SQLITE_CACHED_SHARE);
  #pagedTables: PagedTables | undefined;
  readonly #views = new Set<ThreadView>();
  readonly #viewPlaces = new Places(VIEWS_MAX);
  #stat: BackendStat;
  #reading = false;
  #writesUnderWay = 0;
  #hasCommitted = false;
  /** A defragmentation has ended beside a view. */
  #owesCheckpoint = false;
  #lastCommit: Promise<void> = Promise.resolve();
  readonly #defragmentation: Defragmentation;
  readonly #idleCheck = new IdleCheck(() => this.#endScans());

  constructor(options: SqliteBackendOptions) {
    this.#file = options.file;
    this.#descriptor = options.descriptor;
    this.#committer = options.committer;
    this.#startScans = options.startScans;
    this.#startedScans = options.scans;
    this.#connection = options.connection;
    this.#stat = options.stat;
    this.#coldReads = new ColdReads(new ReadAhead({ warn: options.warn, isUrgent: true }));
    this.#health = new Health(options.file);
    this.#defragmentation = new Defragmentation(options.file);
    const { connection } = options;
    this.#begin = connection.prepare("BEGIN");
    this.#end = connection.prepare("COMMIT");
    const lookups = BUCKETS.map((bucket) => [
      bucket,
      connection.prepare(`SELECT value FROM "${bucket}" WHERE key = ?`).pluck(),
    ]);
    this.#lookups = Object.fromEntries(lookups) as Record<Bucket, Statement>;
  }

  get(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    this.#health.check();
    const watched = this.#coldReads.before();
    let stored: unknown;
    try {
      if (!this.#reading && this.#writesUnderWay === 0) {
        this.#begin.run();
        this.#reading = true;
      }
      stored = this.#lookups[bucket].get(asBuffer(key));
    } catch (error) {
      throw toBackendError(error, this.#file);
    }
    this.#coldReads.after(watched);
    if (stored === undefined) return undefined;
    // Damage to a row's header turns a blob into a number, a text or null.
    if (!Buffer.isBuffer(stored)) throw damagedRecord(this.#file, bucket, key);
    return unseal({ bucket, key, stored, file: this.#file });
  }

  /**
   * What is mapped comes from the disk in large pieces, which soon have all of a small store in memory.
   * Source: of 1 GB 14,000 records a second were read that way, and 10,000 with reading ahead.
   */
  get isCold(): boolean {
    return this.#coldReads.isCold && this.#stat.sizeBytes > this.#smallBytesMax;
  }

  readAhead(keys: readonly Buffer[]): void {
    this.#health.check();
    try {
      this.#pagedTables ??= new PagedTables(this.#connection, this.#descriptor, "read");
      this.#coldReads.readAhead(keys.length, (by) => this.#pagedTables!.readAhead(by, keys));
    } catch (error) {
      throw toBackendError(error, this.#file);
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
    try {
      await this.#shortenJournal();
      this.#health.check();
      const thread = this.#scans();
      const parameters: ViewParameters = { descriptor: this.#descriptor };
      const view = new ThreadView({
        thread,
        number: await thread.openView(parameters),
        health: this.#health,
        onClose: (closed) => {
          this.#views.delete(closed);
          this.#viewPlaces.giveBack();
        },
        onReleased: () => this.#finishDefragmentation(),
      });
      this.#views.add(view);
      return view;
    } catch (error) {
      this.#viewPlaces.giveBack();
      throw error;
    }
  }

  stat(): BackendStat {
    this.#health.check();
    return this.#stat;
  }

  async defragment(onProgress: (progress: DefragmentProgress) => void): Promise<void> {
    this.#health.check();
    await this.#defragmentation.run(() => this.#defragment(onProgress));
  }

  async close(): Promise<void> {
    this.#idleCheck.end();
    await this.#defragmentation.end();
    await this.#lastCommit;
    if (this.#health.closed) return;
    this.#health.close();
    for (const view of this.#views) await view.close();
    await this.#startedScans?.close();
    this.#connection.close();
    await this.#committer.close();
    closeSync(this.#descriptor);
  }

  #scans(): ScanThread {
    this.#idleCheck.used();
    if (this.#startedScans?.isGone) this.#startedScans = undefined;
    this.#startedScans ??= this.#startScans();
    return this.#startedScans;
  }

  /**
   * The journal begins anew only at a commit that no view overlaps. Views that follow one another, as
   * those of a watch that catches up, may leave no such gap, so the next view waits for one.
   */
  async #shortenJournal(): Promise<void> {
    // A start must not wait for the long journal that a crash has left.
    if (!this.#hasCommitted || this.#views.size > 0) return;
    if (this.#journalBytes() > SQLITE_VIEW_JOURNAL_BYTES_MAX) await this.#checkpoint();
  }

  /** Runs after the commits under way, and empties the journal unless somebody reads it. */
  #checkpoint(): Promise<void> {
    const done = this.#write(() => this.#committer.ask("checkpoint"));
    // A failure ends the store, and is told to whoever asks next.
    this.#lastCommit = done.catch(() => {});
    return done;
  }

  #journalBytes(): number {
    return statSync(`${this.#file}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** The committing thread stays: it may know of a failure that nobody has been told yet. */
  #endScans(): void {
    if (this.#views.size > 0 || !this.#startedScans?.isIdle) return;
    void this.#startedScans.close();
    this.#startedScans = undefined;
  }

  #defragment(onProgress: (progress: DefragmentProgress) => void): Promise<void> {
    const host: DefragmentHost = {
      directory: dirname(this.#file),
      stat: () => this.#stat,
      journalBytes: () => this.#journalBytes(),
      ask: (work) => this.#write(() => this.#committer.ask(work)),
      roomInJournal: (report) => this.#roomInJournal(report),
      finish: () => {
        this.#owesCheckpoint = this.#views.size > 0;
        return this.#checkpoint();
      },
    };
    return defragment(host, onProgress);
  }

  /** The file shrinks only by a checkpoint, and without writes none would follow the last view. */
  #finishDefragmentation(): void {
    if (!this.#owesCheckpoint || this.#views.size > 0 || this.#health.closed) return;
    this.#owesCheckpoint = false;
    void this.#checkpoint();
  }

  /**
   * While a view is open all moved pages stay in the journal, and could fill the disk.
   * @param report is called before each look, and may end the wait by throwing
   */
  async #roomInJournal(report: () => void): Promise<void> {
    for (;;) {
      report();
      this.#defragmentation.check();
      if (this.#views.size === 0 || this.#journalBytes() <= SQLITE_VACUUM_JOURNAL_BYTES_MAX) return;
      await new Promise<void>((resolve) => nodeClock.after(SQLITE_VACUUM_WAIT_MS, resolve));
    }
  }

  #beginCommit(ops: AnyOps, onCopied?: () => void): Promise<void> {
    this.#hasCommitted = true;
    const commit = this.#write(() => {
      const written = this.#committer.commit(ops);
      onCopied?.();
      return written;
    });
    this.#lastCommit = commit.catch(() => {});
    return commit;
  }

  async #write(work: () => Promise<BackendStat>): Promise<void> {
    this.#health.check();
    this.#writesUnderWay++;
    try {
      if (this.#reading) {
        this.#end.run();
        this.#reading = false;
      }
      this.#stat = await work();
    } catch (error) {
      throw this.#health.fail(toBackendError(error, this.#file));
    } finally {
      this.#writesUnderWay--;
    }
  }
}
