import { join } from "node:path";
import { type File, type FileSystem, syncNames } from "@kvorum/base";
import { fromSystemError } from "../storage-error.js";
import { copySegment } from "./copy-segment.js";
import { listSegments } from "./read-wal.js";

/**
 * Makes durable what a start is about to read of the log. A process that ended within a write, or
 * because of one that failed, may have left records that are only in the system's cache. Linux keeps
 * the pages of a failed write as clean: they read back whole, no sync touches them any more, and a
 * power loss takes them, with all that was acknowledged behind them.
 *
 * So the last segment is copied into a new file, which takes its place. This suffices, since one
 * write is under way at a time, a segment is begun only when the one before it is durable, and after
 * a failed write nothing is written: only the last write can have been lost, and it stands in the
 * last segment. All of it is copied, so that a log that is refused stays as it was found.
 *
 * ```
 *   segment 1   segment 2   segment 3
 *   | durable | durable   | durable .. last write ? |  --copy--> 0.tmp --rename--> segment 3
 * ```
 * Written again in its place it could still be lost: ext4 forgets that the blocks of a failed write
 * are to be marked as written, and reads them as zeros after the power loss.
 *
 * The other segments are synced only, which costs nothing but after a run that did not sync at all.
 * Last come the names: a file system with a journal writes nothing more when it could not write one.
 * @throws StorageError "NOT_FOUND" | "NO_SPACE" | "IO"
 */
export async function secureLog(fs: FileSystem, directory: string): Promise<void> {
  try {
    const segments = await listSegments(fs, directory);
    for (const { name } of segments.slice(0, -1)) {
      await withFile(await fs.open(join(directory, name), "read"), (file) => file.sync());
    }
    await copyAnew(fs, directory, segments.at(-1)!.name);
    await syncNames(fs, directory);
  } catch (cause) {
    throw fromSystemError(cause, "make durable the log in", directory);
  }
}

/** A start removes the copy if this one ends before it has its name. */
async function copyAnew(fs: FileSystem, directory: string, name: string): Promise<void> {
  const path = join(directory, name);
  const temporary = join(directory, "0.tmp");
  // The disk may be full, and a segment that was made ahead has the room that is needed.
  for (const each of [temporary, join(directory, "1.tmp")]) {
    if ((await fs.stat(each)) !== undefined) await fs.remove(each);
  }
  try {
    await withFile(await fs.open(path, "read"), (file) => copySegment(fs, file, temporary));
  } catch (error) {
    // Of two errors the first says what is wrong.
    await fs.remove(temporary).catch(() => {});
    throw error;
  }
  await fs.rename(temporary, path);
}

async function withFile(file: File, use: (file: File) => Promise<void>): Promise<void> {
  try {
    await use(file);
  } finally {
    await file.close();
  }
}
