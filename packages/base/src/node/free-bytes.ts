import type { StatsFs } from "node:fs";
import { statfs } from "./io/blocking-calls.ts";

/**
 * The free space available to this process on the file system of a path.
 * @param ask replaces statfs in tests
 * @returns undefined if the file system does not report it, as with some FUSE ones
 * @throws other errors of statfs
 */
export async function freeBytesAt(
  path: string,
  ask: (path: string) => Promise<StatsFs> = statfs,
): Promise<number | undefined> {
  try {
    const stats = await ask(path);
    // Not `bsize`, the best size of a write: it is up to a mebibyte in a virtual machine's shares.
    return stats.blocks === 0 ? undefined : stats.bavail * stats.frsize;
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOSYS" || code === "ENOTSUP") return undefined;
    throw error;
  }
}
