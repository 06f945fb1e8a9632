import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { BackendError, REPAIR_MEMBER } from "@kvorum/backends/define";

/**
 * Refuses a store that has lost the file CURRENT, as after an interrupted copy. RocksDB refuses it
 * too, but only after it has begun a new store there; the next start would open that, and remove
 * all tables.
 * @throws BackendError "CORRUPT"
 */
export function refusePartial(directory: string): void {
  const current = join(directory, "CURRENT");
  if (!isThere(directory) || isThere(current)) return;
  if (!hasData(directory)) return;
  throw new BackendError(
    "CORRUPT",
    `${current} is missing, though other files of the store are there`,
    { remedy: `if they were copied, copy this one too; otherwise ${REPAIR_MEMBER}` },
  );
}

/** Whether a file exists. Unlike `existsSync`, this throws if the disk fails. */
export function isThere(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined;
}

/** Whether any table, blob file or log in the directory has content. */
export function hasData(directory: string): boolean {
  return readdirSync(directory).some(
    (name) => /^\d+\.(sst|blob|log)$/.test(name) && statSync(join(directory, name)).size > 0,
  );
}
