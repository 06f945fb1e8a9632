import type { DirectoryLock, Engine } from "@kvorum/backends";
import type { FileSystem } from "@kvorum/base";
import { engineOf, openDataDir } from "../../data-dir/data-dir.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import type { InstallContext } from "../../state-machine/store/install-snapshot.ts";

/** Where a tool finds the store of a member that does not run. */
export interface StoppedStoreLocation {
  readonly fs: FileSystem;
  readonly dataDir: string;
  /** Replaces "<data-dir>/member/wal" (--wal-dir). */
  readonly walDir?: string | undefined;
  /** Loads the engine whose name the data directory holds. */
  readonly loadEngine: (name: string) => Promise<Engine>;
  /** Keeps other processes out; as `OpenDataDirOptions.lock`. */
  readonly lock?: (directory: string) => Promise<DirectoryLock>;
  /** Takes what the engine has to say beside its work. */
  readonly warn?: (message: string) => void;
}

/**
 * Locks the data directory and loads its engine, and keeps members out for the time of `work`.
 * @throws StorageError "NOT_FOUND" when no member's data are there, those of `openDataDir`
 */
export async function withStoppedMember<Result>(
  { fs, dataDir, walDir, loadEngine, lock, warn = () => {} }: StoppedStoreLocation,
  work: (context: InstallContext) => Promise<Result>,
): Promise<Result> {
  const owner = await engineOf(fs, dataDir);
  if (owner === undefined) {
    throw new StorageError("NOT_FOUND", `${dataDir} holds no data of a member`, { path: dataDir });
  }
  const engine = await loadEngine(owner);
  const { name, formatVersion } = engine;
  const place = { fs, dataDir, walDir, engine: name, formatVersion };
  await using held = await openDataDir(lock === undefined ? place : { ...place, lock });
  return await work({ fs, engine, dataDir: held, warn });
}
