// The engine that a data directory belongs to.
import { type Engine, isEngineName, loadEngine } from "@kvorum/backends";
import { type FileSystem, messageOf } from "@kvorum/base";
import { dataDirPaths } from "../data-dir-paths.ts";
import { fromSystemError, StorageError } from "../storage-error.ts";
import { backendValueOf, readEngineFile, type StoredEngine } from "./engine-file.ts";

/**
 * @returns undefined if no member has used the directory
 * @throws StorageError "CORRUPT" | "IO"
 */
export function readStoredEngine(
  fs: FileSystem,
  dataDir: string,
): Promise<StoredEngine | undefined> {
  return readEngineFile(fs, dataDirPaths(dataDir)).catch((cause: unknown) => {
    throw fromSystemError(cause, "read the data directory", dataDir);
  });
}

/**
 * Loads a directory's engine with its recorded settings. A module is never loaded by the name in
 * the directory: whoever can write there would then choose the code that runs.
 * @param named what the user gave as --previous-backend; it is used if it is the directory's engine
 * @param howToName the setting that names a module, as the user would write it
 * @throws StorageError "WRONG_ENGINE"
 */
export async function loadStoredEngine(
  stored: StoredEngine,
  { named, howToName }: { readonly named?: Engine | undefined; readonly howToName: string },
): Promise<Engine> {
  if (named?.name === stored.engine) return named;
  const name = JSON.stringify(stored.engine);
  if (!isEngineName(stored.engine)) {
    const other = named === undefined ? "" : `, and the previous backend is "${named.name}"`;
    const message = `the engine ${name} is not built in${other}. Name its module: ${howToName}`;
    throw new StorageError("WRONG_ENGINE", message);
  }
  try {
    return await loadEngine(backendValueOf(stored));
  } catch (cause) {
    const message = `the engine ${name} of the data can't be loaded: ${messageOf(cause)}`;
    throw new StorageError("WRONG_ENGINE", message, { cause });
  }
}
