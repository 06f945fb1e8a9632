import { rm, truncate } from "node:fs/promises";
import { join } from "node:path";
import { Manifest } from "../format/manifest.ts";

/**
 * Repairs a manifest whose last record was torn by a power loss, which makes LevelDB refuse the
 * store. The record is cut off: LevelDB neither applies a change nor removes files for it before it
 * is synced. Call this for a store that LevelDB has refused but `readLiveFiles` has accepted.
 * @returns whether there was anything to mend
 */
export async function repairManifest(directory: string): Promise<boolean> {
  const manifest = Manifest.open(directory);
  if (manifest === undefined) return false;
  try {
    manifest.read();
    if (manifest.isUnused) {
      await rm(join(directory, "CURRENT"));
      return true;
    }
    const { log, recordsEnd } = manifest.tail();
    if (recordsEnd === log.length) return false;
    await truncate(manifest.file, manifest.recordsEnd);
    return true;
  } finally {
    manifest.close();
  }
}
