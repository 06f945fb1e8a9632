import { dirname } from "node:path";
import { type FileHandle, open, stat } from "@kvorum/base/node";
import { BackendError } from "../../../port/port.ts";
import { missingFile } from "../../../shared/errors/missing-file.ts";
import { syncDirectory } from "../../../shared/os/directory.ts";
import { loadTryLock } from "../../../shared/os/load-try-lock.ts";
import { READERS_LOCK } from "../commit/readers-lock.ts";
import { verifyWal } from "./verify-wal.ts";

/**
 * Makes sure, before SQLite opens a store that was not closed, that the disk has what SQLite will
 * build on. After a failed write or sync, Linux keeps the pages in its cache as if they were
 * written.
 *
 * SQLite's WAL is checked and copied. Then trailing pages are cut off the file, as far back as the
 * WAL has them; the next checkpoint rewrites them. They include any pages that a failed checkpoint
 * added, and ext4 can lose later writes over those, even synced ones: it wrongly treats their disk
 * blocks as already written.
 *
 * ```
 *   file     | 1 | 2 | 3 | 4 | 5 | 6 |        pages 1 to 4 are from the last whole checkpoint
 *   WAL          | 2 |   | 4 | 5 | 6 |        has all that was written since
 *   file     | 1 | 2 | 3 |                    after the cut
 * ```
 *
 * The remaining pages are safe: their blocks were written by a synced checkpoint. The WAL restarts
 * only after such a checkpoint, and holds every page added since. Source: walCheckpoint and
 * pagerWalFrames in SQLite.
 * @throws BackendError "CORRUPT"; "LOCKED" if another program has the store open; errors of the
 *   file system
 */
export async function recoverFile(file: string): Promise<void> {
  const journalBytes = await sizeOf(`${file}-wal`);
  // A checkpoint that moved all of it into the file has emptied it.
  if (journalBytes === 0) return;
  // SQLite would create a new store, and remove the WAL.
  if ((await sizeOf(file)) === 0) throw missingFile(file);
  const handle = await open(file, "r+");
  try {
    lockOut(file, handle);
    const pages = await verifyWal(`${file}-wal`);
    const lastPage = pages?.lastPageOfFile();
    if (pages === undefined || lastPage === undefined) return;
    // The WAL copy's name must be durable before it holds the only copy of these pages.
    await syncDirectory(dirname(file));
    const bytes = lastPage * pages.pageBytes;
    if ((await handle.stat()).size > bytes) await handle.truncate(bytes);
  } finally {
    await handle.close();
  }
}

/**
 * Locks other programs out until the file is closed. One that has the store open would keep the old
 * WAL, and on exit checkpoint it over everything newer.
 */
function lockOut(file: string, { fd }: FileHandle): void {
  const tryLock = loadTryLock();
  if (tryLock(fd, READERS_LOCK.start, READERS_LOCK.bytes)) return;
  throw new BackendError(
    "LOCKED",
    `${file}: another program has this file open, and its journal was not emptied when the store ` +
      "last ended; end that program, then start again",
  );
}

/** 0 when there is no such file. */
async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return 0;
    throw error;
  }
}
