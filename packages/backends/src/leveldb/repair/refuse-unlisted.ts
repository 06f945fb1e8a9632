import { stat } from "node:fs/promises";
import { join } from "node:path";
import { missingFile } from "../../errors/missing-file.js";
import { filesOf } from "../../os/directory.js";
import { Manifest } from "../format/manifest.js";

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
