import { dirname } from "node:path";
import type { FileSystem } from "./file-system.ts";

/** Makes the entries of `directory`, and its own path, durable. @throws file system errors */
export async function syncNames(fs: FileSystem, directory: string): Promise<void> {
  await fs.syncDirectory(directory);
  await syncPath(fs, directory);
}

/**
 * Makes a path durable by syncing each ancestor directory. Any of them may be new, or left unsynced
 * by a process that crashed. Stops at a directory that can't be read or synced at all.
 * @throws other errors of the file system
 */
export async function syncPath(fs: FileSystem, path: string): Promise<void> {
  for (let at = path; dirname(at) !== at; at = dirname(at)) {
    try {
      await fs.syncDirectory(dirname(at));
    } catch (error) {
      // A directory that this user can't read, or its file system can't sync, already existed.
      if (!isForeign(error)) throw error;
      return;
    }
  }
}

function isForeign(error: unknown): boolean {
  const { code } = error as { readonly code?: unknown };
  return code === "EACCES" || code === "EPERM" || code === "EINVAL";
}
