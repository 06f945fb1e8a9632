import type { StatsFs } from "node:fs";
import { statfs } from "./io/blocking-calls.ts";

/** Source: FUSE_SUPER_MAGIC in linux/magic.h; virtiofs has it, too. */
const FUSE_TYPE = 0x6573_5546;
const USUAL_BLOCK_BYTES = 4096;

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
    return stats.blocks === 0 ? undefined : stats.bavail * blockBytesOf(stats);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOSYS" || code === "ENOTSUP") return undefined;
    throw error;
  }
}

/**
 * Blocks are counted in `frsize`, which Node gives only from 26.1 on. `bsize` is the best size
 * of a write: mostly the same, but up to a mebibyte for folders that a virtual machine shares.
 */
function blockBytesOf({ type, bsize, frsize }: StatsFs & { readonly frsize?: number }): number {
  if (frsize !== undefined && frsize > 0) return frsize;
  return type === FUSE_TYPE ? Math.min(bsize, USUAL_BLOCK_BYTES) : bsize;
}
