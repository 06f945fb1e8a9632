import { basename, dirname } from "node:path";
import { type FileSystem, removeInSteps } from "@kvorum/base";

/**
 * Removes a file that may be as large as the store, and resolves once its name is gone. Its space
 * is then freed in steps, so that WAL writes can run in between. It doesn't sleep between steps,
 * since the disk may be full.
 * @throws only what `FileSystem.remove` throws
 */
export function removeLargeFile(fs: FileSystem, path: string): Promise<void> {
  return new Promise((resolve) => {
    let isGone = false;
    const onNameGone = (): void => {
      isGone = true;
      resolve();
    };
    const place = { fs, directory: dirname(path), name: basename(path) };
    removeInSteps({ ...place, onNameGone }).then(resolve, () => {
      // Steps need descriptors and the right to write. Without them all goes at once.
      if (!isGone) resolve(fs.remove(path));
    });
  });
}
