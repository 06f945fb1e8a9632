import { isZero } from "./log-format.ts";
import { checkLogTail } from "./log-tail.ts";
import { Manifest } from "./manifest.ts";
import type { LiveFiles } from "./version-edit.ts";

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
