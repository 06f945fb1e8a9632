import type { Backend, DirectoryLock, Engine } from "@kvorum/backends";
import type { FileSystem } from "@kvorum/base";
import { type DataDir, engineOf, openDataDir } from "../../data-dir/data-dir.js";
import { StorageError } from "../../data-dir/storage-error.js";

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
 * Opens the store for the time of `work`, and keeps members out meanwhile. The engine may migrate
 * it, as at a start. The WAL is not opened.
 * @param work also gets the engine's directory, the engine and the locked data directory
 * @throws StorageError "NOT_FOUND" when no member's data are there, those of `openDataDir`;
 *   BackendError
 */
export async function withStoppedStore<Result>(
  { fs, dataDir, walDir, loadEngine, lock, warn }: StoppedStoreLocation,
  work: (
    backend: Backend,
    directory: string,
    held: { readonly engine: Engine; readonly dataDir: DataDir },
  ) => Promise<Result>,
): Promise<Result> {
  const owner = await engineOf(fs, dataDir);
  if (owner === undefined) {
    throw new StorageError("NOT_FOUND", `${dataDir} holds no data of a member`, { path: dataDir });
  }
  const engine = await loadEngine(owner);
  const { name, formatVersion } = engine;
  const place = { fs, dataDir, walDir, engine: name, formatVersion };
  const held = await openDataDir(lock === undefined ? place : { ...place, lock });
  try {
    const backend = await engine.open({ directory: held.engineDirectory, warn });
    try {
      return await work(backend, held.engineDirectory, { engine, dataDir: held });
    } finally {
      await backend.close();
    }
  } finally {
    await held.release();
  }
}
