import { openSync } from "node:fs";
import { loadTryLock } from "../../os/load-try-lock.js";
import { READERS_LOCK } from "./readers-lock.js";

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
