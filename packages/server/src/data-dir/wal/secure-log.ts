import { join } from "node:path";
import { cleanUpAfter, type File, type FileSystem, syncNames } from "@kvorum/base";
import { fromSystemError } from "../storage-error.ts";
import { copySegment } from "./copy-segment.ts";
import { listSegments } from "./read-wal.ts";
import { PREPARED_NAME, removePrepared } from "./segment-pipeline.ts";

/**
 * Makes the WAL durable before a start reads it. A process that ended during a write, or because a
 * write failed, may have left records that exist only in the page cache. Linux marks the pages of a
 * failed write as clean: they read back intact, but no sync writes them, so a power loss destroys
 * them along with all that was acknowledged after them.
 *
 * So the last segment is copied into a new file, which replaces it. This is enough: only one write
 * is in flight at a time, a segment is begun only when the previous one is durable, and nothing is
 * written after a failed write. Only the last write can have been lost, and it is in the last
 * segment. The whole segment is copied, so that a WAL that is refused stays as it was found.
 *
 * ```
 *   segment 1   segment 2   segment 3
 *   | durable | durable   | durable .. last write ? |  --copy--> 0.tmp --rename--> segment 3
 * ```
 * Rewriting the segment in place could still lose the data: ext4 forgets to mark the blocks of a
 * failed write as written, and reads them as zeros after the power loss.
 *
 * The other segments are only synced, which costs nothing except after a run that never synced. The
 * directories are synced last: a journaling file system that failed to write a directory entry
 * writes nothing more.
 * @returns an offset from which on the last segment holds only zeros, which a scan need not read again
 * @throws StorageError "NOT_FOUND" | "NO_SPACE" | "IO"
 */
export async function secureLog(fs: FileSystem, directory: string): Promise<number> {
  try {
    const segments = await listSegments(fs, directory);
    for (const { name } of segments.slice(0, -1)) {
      await withFile(await fs.open(join(directory, name), "read"), (file) => file.sync());
    }
    const zerosFrom = await copyAnew(fs, directory, segments.at(-1)!.name);
    await syncNames(fs, directory);
    return zerosFrom;
  } catch (cause) {
    throw fromSystemError(cause, "make durable the log in", directory);
  }
}

/**
 * Replaces a segment with a copy. After a crash before the rename, the next start removes the copy.
 */
async function copyAnew(fs: FileSystem, directory: string, name: string): Promise<number> {
  const path = join(directory, name);
  const temporary = join(directory, PREPARED_NAME);
  // The disk may be full, and a preallocated segment may hold the space that the copy needs.
  await removePrepared(fs, directory);
  let zerosFrom: number;
  try {
    const source = await fs.open(path, "read");
    zerosFrom = await withFile(source, (file) => copySegment(fs, file, temporary));
  } catch (error) {
    throw await cleanUpAfter(error, () => fs.remove(temporary));
  }
  await fs.rename(temporary, path);
  return zerosFrom;
}

async function withFile<Result>(file: File, use: (file: File) => Promise<Result>): Promise<Result> {
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}
