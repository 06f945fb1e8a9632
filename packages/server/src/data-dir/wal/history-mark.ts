// A file beside the WAL which says that the WAL's store records its history. A store without that
// record is then someone else's.
import { join } from "node:path";
import { type FileSystem, utf8 } from "@kvorum/base";

export const HISTORY_MARK_NAME = "history-mark";
/** Releases up to 0.6.0 stored the mark under the name of etcd's second prepared segment. */
const FORMER_NAME = "1.tmp";
const CONTENT = utf8("The store of this WAL records its history.\n");

/** @returns the path of the mark, or undefined if the WAL has none */
export async function findHistoryMark(
  fs: FileSystem,
  walDirectory: string,
): Promise<string | undefined> {
  // The former name comes first, so that `writeHistoryMark` renames it even if both exist.
  for (const name of [FORMER_NAME, HISTORY_MARK_NAME]) {
    const path = join(walDirectory, name);
    if ((await fs.stat(path))?.sizeBytes === CONTENT.length) return path;
  }
  return undefined;
}

/** Call it only when the store has durably committed its history, or is empty. */
export async function writeHistoryMark(fs: FileSystem, walDirectory: string): Promise<void> {
  const path = join(walDirectory, HISTORY_MARK_NAME);
  const found = await findHistoryMark(fs, walDirectory);
  if (found === path) return;
  if (found === undefined) await fs.writeFile(path, CONTENT);
  else await fs.rename(found, path);
  await fs.syncDirectory(walDirectory);
}

/** Durable when it resolves. */
export async function removeHistoryMark(fs: FileSystem, walDirectory: string): Promise<void> {
  for (;;) {
    const found = await findHistoryMark(fs, walDirectory);
    if (found === undefined) return;
    await fs.remove(found);
    await fs.syncDirectory(walDirectory);
  }
}
