import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";

/** Source: FUSE_SUPER_MAGIC in linux/magic.h; virtiofs has it, too. */
const FUSE_TYPE = 0x6573_5546;
const USUAL_BLOCK_BYTES = 4096;

/**
 * How many bytes this process may still write to the medium of a path.
 * @param ask replaces statfs in tests
 * @returns undefined where the file system does not tell, as some of FUSE
 * @throws other errors of statfs
 */
export async function freeBytesAt(
  path: string,
  ask: (path: string) => Promise<StatsFs> = statfs,
): Promise<number | undefined> {
  try {
    const figures = await ask(path);
    return figures.blocks === 0 ? undefined : figures.bavail * blockBytesOf(figures);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOSYS" || code === "ENOTSUP") return undefined;
    throw error;
  }
}

/**
 * Blocks are counted in `frsize`, which older versions of Node don't give. `bsize` is the best size of a
 * write: mostly the same, but up to a mebibyte for folders that a virtual machine shares.
 */
function blockBytesOf({ type, bsize, frsize }: StatsFs & { readonly frsize?: number }): number {
  if (frsize !== undefined && frsize > 0) return frsize;
  return type === FUSE_TYPE ? Math.min(bsize, USUAL_BLOCK_BYTES) : bsize;
}
