import type { File, FileSystem } from "@kvorum/base";
import { refuseAsSnapshot } from "../foreign-data.ts";
import { fromSystemError } from "../storage-error.ts";

/**
 * Opens a snapshot file that a user has named, for reading. The caller closes it.
 * @throws StorageError "INVALID" that says what the path is instead; "IO"
 */
export async function openSnapshot(fs: FileSystem, path: string): Promise<File> {
  try {
    await refuseAsSnapshot(fs, path);
    return await fs.open(path, "read");
  } catch (cause) {
    throw fromSystemError(cause, "open the snapshot", path);
  }
}
