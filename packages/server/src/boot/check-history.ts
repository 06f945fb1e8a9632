// Refuses a store that is of another history than its WAL. Either of the two may be the stranger.
import { join } from "node:path";
import type { Backend } from "@kvorum/backends";
import type { FileSystem } from "@kvorum/base";
import type { DataDirPaths } from "../data-dir/data-dir-paths.js";
import { compareHistories } from "../data-dir/history/compare-histories.js";
import { type History, readStoredHistory } from "../data-dir/history/history.js";
import { readPosition } from "../data-dir/position.js";
import { StorageError } from "../data-dir/storage-error.js";
import { HISTORY_MARK_NAME, hasHistoryMark } from "../data-dir/wal/history-mark.js";

/** @throws StorageError "OTHER_HISTORY" */
export async function refuseOtherHistory(
  { fs, dataDir }: { readonly fs: FileSystem; readonly dataDir: DataDirPaths },
  backend: Backend,
  logged: History | undefined,
): Promise<void> {
  const get = backend.get.bind(backend);
  const stored = readStoredHistory(get);
  if (stored !== undefined) return logged && refuseContradiction(dataDir, { stored, logged });
  const { walDirectory } = dataDir;
  if (readPosition(get).index === 0 || !(await hasHistoryMark(fs, walDirectory))) return;
  throw otherHistory(
    dataDir,
    "the store of this WAL records its history, but this store doesn't: it is from a restore, " +
      `from etcd or from before an upgrade. If it is this WAL's after all, delete ${join(walDirectory, HISTORY_MARK_NAME)}`,
  );
}

/** @throws StorageError "OTHER_HISTORY" */
export function refuseContradiction(
  dataDir: DataDirPaths,
  { stored, logged }: Readonly<Record<"stored" | "logged", History>>,
): void {
  const store = { name: "the store", history: stored };
  const found = compareHistories(store, { name: "the WAL", history: logged });
  if (found.kind === "other") throw otherHistory(dataDir, found.difference);
}

function otherHistory({ engineDirectory, walDirectory }: DataDirPaths, why: string): StorageError {
  return new StorageError(
    "OTHER_HISTORY",
    `the store in ${engineDirectory} is of another history than the WAL in ${walDirectory}: ` +
      `${why}. Nothing of the WAL was applied. Check --data-dir and --wal-dir, and put back the ` +
      "two that belong together",
    { path: engineDirectory, isStoreLost: true },
  );
}
