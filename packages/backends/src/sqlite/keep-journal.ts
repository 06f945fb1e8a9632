import { openSync } from "node:fs";
import { loadTryLock } from "../common/load-try-lock.js";
import { READERS_LOCK } from "./readers-lock.js";

/** Loaded with the thread: once a disk has failed it may be too late. */
const tryLock = loadTryLock();

/**
 * Keeps SQLite from removing the journal when the last connection of this process is closed. To be
 * called after a checkpoint has failed: the next one seems to succeed, because Linux tells of a failed
 * sync once, and then the journal would be the only place that has everything.
 *
 * It takes a lock for reading, which stays until the thread ends.
 */
export function keepJournal(file: string): void {
  const { start, bytes } = READERS_LOCK;
  tryLock(openSync(file, "r"), start, bytes, { shared: true });
}
