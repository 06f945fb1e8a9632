import { createRequire } from "node:module";
import { join } from "node:path";
import { BackendError, nativeError } from "@kvorum/backends/define";

export const ROCKSDB_NAME = "@harperfast/rocksdb-js";

/** What `npm install` is given. */
export const ROCKSDB_SPECIFIER = `${ROCKSDB_NAME}@2.18.0`;

/**
 * Loads RocksDB's library, from Kvorum's installation or from the working directory.
 * @throws BackendError "ENGINE" that says what to do
 */
export function loadLibrary(): typeof import("@harperfast/rocksdb-js") {
  return loadFrom([import.meta.url, join(process.cwd(), "package.json")]);
}

/**
 * The first copy that loads, as seen from each of these files.
 * @throws BackendError "ENGINE"
 */
export function loadFrom(files: readonly string[]): typeof import("@harperfast/rocksdb-js") {
  const missing = `Cannot find module '${ROCKSDB_NAME}'`;
  let failure: unknown;
  for (const file of files) {
    try {
      return createRequire(file)(ROCKSDB_NAME);
    } catch (error) {
      if (!(error as Error).message.startsWith(missing)) failure ??= error;
    }
  }
  if (failure !== undefined) throw nativeError(ROCKSDB_NAME, failure);
  const command = `npm install ${ROCKSDB_SPECIFIER}`;
  const text = `RocksDB's library can't be loaded (${missing}): install it with "${command}"`;
  throw new BackendError("ENGINE", text);
}
