import { basename, dirname } from "node:path";
import { type FileSystem, removeInSteps } from "@kvorum/base";

/**
 * Removes a file that may be as large as the store, for a caller that waits. It is freed in steps
 * without rests: that takes some two fifths longer than at once, but the log's writes get in between.
 * @throws as `removeInSteps`
 */
export function removeLargeFile(fs: FileSystem, path: string): Promise<void> {
  return removeInSteps({ fs, directory: dirname(path), name: basename(path) });
}
