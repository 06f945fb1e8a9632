import { isZero } from "./log-format.js";
import { checkLogTail } from "./log-tail.js";
import { Manifest } from "./manifest.js";
import type { LiveFiles } from "./version-edit.js";

/**
 * The files that LevelDB will use when it opens the directory; undefined if the directory is new or
 * has lost its list of files. A partly written last change is ignored.
 * @throws BackendError "CORRUPT" or "ENGINE"
 */
export async function readLiveFiles(directory: string): Promise<LiveFiles | undefined> {
  const manifest = Manifest.open(directory);
  if (manifest === undefined) return undefined;
  try {
    const live = manifest.read();
    if (manifest.isUnused) return undefined;
    const { log, recordsEnd } = manifest.tail();
    if (!isZero(log, recordsEnd, log.length)) checkLogTail(manifest.file, log, recordsEnd);
    return live;
  } finally {
    manifest.close();
  }
}
