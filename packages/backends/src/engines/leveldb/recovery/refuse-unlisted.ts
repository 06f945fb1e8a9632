import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { BackendError } from "../../../port/port.js";
import { missingFile } from "../../../shared/errors/missing-file.js";
import { filesOf } from "../../../shared/os/directory.js";
import { Manifest } from "../format/manifest.js";
import { tableName } from "../format/table-files.js";

/**
 * Refuses a directory that has data but no list of live files. LevelDB would start a new store
 * there, replay the logs into it and remove all tables. Source: DBImpl::Recover.
 * @throws BackendError "CORRUPT" when something was stored there
 */
export async function refuseUnlisted(directory: string): Promise<void> {
  for (const file of await filesOf(directory, [".ldb", ".sst", ".log"])) {
    if ((await stat(file)).size === 0) continue;
    throw missingFile(join(directory, Manifest.nameIn(directory) ?? "CURRENT"));
  }
}

/**
 * The error for a file that the store names but lacks, if there is one. The text of a failed open
 * can't tell: "no such file" is also said of a library, or of the directory's parent.
 */
export async function findMissing(directory: string): Promise<BackendError | undefined> {
  const names = new Set(await readdir(directory));
  if (!names.has("CURRENT")) return undefined;
  const manifest = Manifest.open(directory);
  if (manifest === undefined) {
    return missingFile(join(directory, Manifest.nameIn(directory) ?? "CURRENT"));
  }
  try {
    const tables = [...manifest.read().tables.keys()].map(tableName);
    const missing = tables.find((name) => !names.has(name));
    return missing === undefined ? undefined : missingFile(join(directory, missing));
  } finally {
    manifest.close();
  }
}
