import { openSync } from "node:fs";
import type { Clock, Timer } from "@kvorum/base";
import { loadTryLock } from "../../../shared/os/load-try-lock.ts";
import type { Connection } from "../connection.ts";
import { SQLITE_IDLE_MS, SQLITE_LULL, SQLITE_SLOW_CHECKPOINT } from "../limits.ts";
import { READERS_LOCK } from "./readers-lock.ts";

/**
 * Checkpoints SQLite's WAL into the file: at once if it is long, otherwise in a lull between
 * commits. Writes to the member's WAL wait behind a checkpoint's scattered writes, so small
 * checkpoints are better when there is time. None waits for readers: frames that they pin stay
 * until the next one.
 *
 * SQLite can checkpoint automatically, but does not report failures. After a failed sync the next
 * may succeed and the WAL restart, although the file never got all of it. So a failed checkpoint is
 * the last, and fails the store. The commit before it is durable, so the next request gets the
 * error.
 */
export class Checkpoints {
  readonly #connection: Connection;
  readonly #clock: Clock;
  readonly #walPages: number;
  #pagesMax: number;
  /** The quickest of the recent transactions, which is little more than its sync. */
  #syncMs = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;
  #failure: { readonly error: unknown } | undefined;

  /**
   * @param connection the one that writes, with `wal_autocheckpoint = 0`
   * @param walPages the length of the WAL that starts a checkpoint after a commit
   */
  constructor(connection: Connection, clock: Clock, walPages: number) {
    this.#walPages = walPages;
    this.#pagesMax = walPages;
    this.#connection = connection;
    this.#clock = clock;
  }

  /** The WAL length, in pages, that triggers an immediate checkpoint; lower on a slow disk. */
  get pagesMax(): number {
    return this.#pagesMax;
  }

  /**
   * Makes a transaction, and then a checkpoint or a plan for one.
   * @param commitBytes the size of its keys and values; a large one means heavy load
   * @throws what it throws; as `refuseAfterFailure`
   */
  around(transaction: () => void, commitBytes = 0): void {
    this.cancel();
    this.refuseAfterFailure();
    const startMs = this.#clock.nowMs();
    transaction();
    const tookMs = this.#clock.nowMs() - startMs;
    this.#syncMs = Math.min(Math.max(1, tookMs), this.#syncMs * SQLITE_SLOW_CHECKPOINT.growth);
    const [{ log }] = this.#connection.pragma("wal_checkpoint(NOOP)") as [{ readonly log: number }];
    const isHeavy = commitBytes >= SQLITE_SLOW_CHECKPOINT.heavyCommitBytes;
    if (log >= (isHeavy ? this.#walPages : this.#pagesMax)) this.#move();
    else if (log < SQLITE_LULL.pagesMin) this.#emptyAtRest();
    else this.#timer = this.#clock.after(SQLITE_LULL.ms, () => this.#move());
  }

  /** Checkpoints and truncates the WAL. */
  empty(): void {
    this.#run("TRUNCATE");
  }

  /** Drops the checkpoint that is planned, if any. */
  cancel(): void {
    this.#timer?.clear();
  }

  /** @throws SQLite's error of the checkpoint that has failed */
  refuseAfterFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  #move(): void {
    const { ms, syncs, shrinking, growth, pagesMin } = SQLITE_SLOW_CHECKPOINT;
    const startMs = this.#clock.nowMs();
    this.#run("PASSIVE");
    const isSlow = this.#clock.nowMs() - startMs > ms + syncs * this.#syncMs;
    const pages = this.#pagesMax * (isSlow ? shrinking : growth);
    this.#pagesMax = Math.max(pagesMin, Math.min(this.#walPages, Math.round(pages)));
    this.#emptyAtRest();
  }

  #emptyAtRest(): void {
    this.#timer = this.#clock.after(SQLITE_IDLE_MS, () => this.empty());
  }

  #run(mode: "PASSIVE" | "TRUNCATE"): void {
    if (this.#failure !== undefined) return;
    const connection = this.#connection;
    try {
      connection.pragma("busy_timeout = 0");
      connection.pragma(`wal_checkpoint(${mode})`);
      connection.pragma("busy_timeout = 10000");
    } catch (error) {
      // No checkpoint follows, and the WAL is kept for the next start.
      this.#failure = { error };
      keepWal(connection.name);
    }
  }
}

/** Loaded with the thread: once a disk has failed it may be too late. */
const tryLock = loadTryLock();

/**
 * Keeps SQLite from removing its WAL when this process closes its last connection. Call it after a
 * failed checkpoint. Linux reports a failed sync only once, so the next checkpoint seems to succeed
 * although only the WAL has all the data.
 *
 * It takes a shared lock, which is held until the thread ends.
 */
export function keepWal(file: string): void {
  const { start, bytes } = READERS_LOCK;
  tryLock(openSync(file, "r"), start, bytes, { shared: true });
}
