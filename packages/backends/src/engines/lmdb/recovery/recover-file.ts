import { type FileHandle, open } from "@kvorum/base/node";
import { newestMeta, readMetaBytes } from "../format/page-format.ts";

/**
 * Makes sure, before a store is opened, that the disk has what LMDB will build on. After a failed
 * write or sync, Linux keeps the pages in its cache as if they were written.
 *
 * The newest meta page is rewritten in place and synced. Otherwise the store could start from a
 * commit that a power loss then undoes, although the WAL was released up to it. That commit's data
 * pages are safe: they were synced before its meta page was written.
 *
 * The file is truncated after the last page in use. Pages beyond it come from a failed commit, and
 * ext4 can lose later writes over them, even synced ones: it wrongly treats their disk blocks as
 * already written.
 * @throws BackendError "CORRUPT" | "ENGINE"; errors of the file system
 */
export async function recoverFile(file: string): Promise<void> {
  const handle = await open(file, "r+").catch((error: NodeJS.ErrnoException) => {
    if (error.code === "ENOENT") return undefined;
    throw error;
  });
  try {
    if (handle !== undefined) await settle(file, handle);
  } finally {
    await handle?.close();
  }
}

async function settle(file: string, handle: FileHandle): Promise<void> {
  const { size } = await handle.stat();
  if (size === 0) return;
  const { position, lastPage, pageBytes } = newestMeta(file, handle.fd);
  const usedBytes = (lastPage + 1) * pageBytes;
  if (size > usedBytes) await handle.truncate(usedBytes);
  const bytes = readMetaBytes(handle.fd, position);
  await handle.write(bytes, 0, bytes.length, position);
  await handle.sync();
}
