// What to tell an operator whose engine.json is lost. Kvorum does not write the file itself, since
// an engine module may name its files like a built-in engine.
import { engineOfFiles, isEngineName } from "@kvorum/backends";
import type { FileSystem } from "@kvorum/base";
import { type DataDirPaths, MEMBER_FILES } from "../data-dir-paths.ts";
import { StorageError } from "../storage-error.ts";
import { storesWithFiles } from "./unnamed-stores.ts";

/**
 * The error for a member that has data, but no engine.json. It has the text to write.
 * @param given the engine that the caller was asked to use, if any
 */
export async function missingEngineFile(
  fs: FileSystem,
  paths: DataDirPaths,
  given?: string,
): Promise<StorageError> {
  const stores = await storesWithFiles(fs, paths);
  // Without a store, any engine will do: the store is rebuilt.
  if (stores.size === 0) stores.set(MEMBER_FILES.firstStore, []);
  const texts = [...stores].map(([directory, files]) => {
    const isModule = given !== undefined && !isEngineName(given);
    const found = files.length === 0 ? (given ?? "lmdb") : (engineOfFiles(files) ?? "NAME");
    const isFirst = directory === MEMBER_FILES.firstStore;
    const content = { engine: isModule ? given : found, version: 1 };
    return JSON.stringify(isFirst ? content : { ...content, directory });
  });
  const choice = texts.length > 1 ? ", for the store whose files have changed last" : "";
  const message =
    `${paths.engineFile} is missing, so the storage engine of the data is unknown. If the file ` +
    `was lost, write ${texts.join(" or ")} into it${choice}. Write version 3 if the store has ever ` +
    "used values=zstd, and the engine's own name if it is a module. If the WAL in " +
    `${paths.walDirectory} belongs to another data directory, name another --wal-dir. Nothing ` +
    "was changed.";
  return new StorageError("WRONG_ENGINE", message, { path: paths.engineFile });
}
