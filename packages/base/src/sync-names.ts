import { dirname } from "node:path";
import type { FileSystem } from "./file-system.js";

/** Makes durable the names in `directory`, and its path. @throws errors of the file system */
export async function syncNames(fs: FileSystem, directory: string): Promise<void> {
  await fs.syncDirectory(directory);
  await syncPath(fs, directory);
}

/**
 * Makes durable the name of a file or directory, and those of the directories above it: any of them
 * may have been made just now, or by a process that ended before it had synced them. It stops at a
 * directory that can't be read or synced at all.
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
