import type { FileSystem } from "@kvorum/base";
import { type DataDirPaths, dataDirPaths, restoringPath } from "./data-dir-paths.ts";
import { StorageError } from "./storage-error.ts";

/** Cause and remedy, when a restore has begun in the directory and not ended; else undefined. */
export async function unfinishedRestore(
  fs: FileSystem,
  dataDir: string,
): Promise<string | undefined> {
  const building = restoringPath(dataDir);
  if ((await fs.stat(dataDirPaths(building).memberDirectory)) === undefined) return undefined;
  return (
    "a snapshot restore is running there, or was interrupted. Let it finish; or, if none runs, " +
    `remove ${building} and restore again`
  );
}

/**
 * Keeps a member from starting with an empty store where a restored one is expected. A member that
 * has its own data beside the unfinished restore carries on with that data.
 * @throws StorageError "EXISTS"
 */
export async function refuseUnfinishedRestore(fs: FileSystem, paths: DataDirPaths): Promise<void> {
  if ((await fs.stat(paths.engineFile)) !== undefined) return;
  const reason = await unfinishedRestore(fs, paths.path);
  if (reason === undefined) return;
  const message = `${paths.path} holds no member yet: ${reason}. Nothing was changed.`;
  throw new StorageError("EXISTS", message, { path: restoringPath(paths.path) });
}
