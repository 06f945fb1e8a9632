// A file beside the WAL which says that the WAL's store records its history. A store without that
// record is then someone else's.
//
// Kvorum 0.3.0 drops the record with its first commit, even if it writes nothing to the WAL. So the
// mark can't be in the WAL. It has the name of a prepared segment, which 0.3.0 removes at its start.
import { join } from "node:path";
import { type FileSystem, utf8 } from "@kvorum/base";

export const HISTORY_MARK_NAME = "1.tmp";
const CONTENT = utf8("The store of this WAL records its history.\n");

export async function hasHistoryMark(fs: FileSystem, walDirectory: string): Promise<boolean> {
  return (await fs.stat(join(walDirectory, HISTORY_MARK_NAME)))?.sizeBytes === CONTENT.length;
}

/** Call it only when the store has durably committed its history, or is empty. */
export async function writeHistoryMark(fs: FileSystem, walDirectory: string): Promise<void> {
  if (await hasHistoryMark(fs, walDirectory)) return;
  await fs.writeFile(join(walDirectory, HISTORY_MARK_NAME), CONTENT);
  await fs.syncDirectory(walDirectory);
}

/** Durable when it resolves. */
export async function removeHistoryMark(fs: FileSystem, walDirectory: string): Promise<void> {
  if (!(await hasHistoryMark(fs, walDirectory))) return;
  await fs.remove(join(walDirectory, HISTORY_MARK_NAME));
  await fs.syncDirectory(walDirectory);
}
