import { constants } from "node:fs";
import { copyFile, mkdir, open, readdir, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { nodeClock } from "@kvorum/base/node";

const PIECE_BYTES = 1 << 20;

/**
 * Copies the files of a data directory without its log, as `cp` and `sync` do, and removes the copy.
 * @returns the milliseconds until it was on the disk
 */
export async function copyStore(dataDir: string): Promise<number> {
  const directory = `${dataDir}-copy`;
  await mkdir(directory);
  try {
    const copy = (await sharesBlocks(directory)) ? copyBytes : copyFile;
    const startMs = nodeClock.nowMs();
    const entries = await readdir(dataDir, { recursive: true, withFileTypes: true });
    const files = entries.filter((one) => one.isFile() && basename(one.parentPath) !== "wal");
    for (const [i, { parentPath, name }] of files.entries()) {
      await copy(join(parentPath, name), join(directory, String(i))).catch(unlessReplaced);
    }
    for (const name of await readdir(directory)) {
      const file = await open(join(directory, name), "r+");
      await file.sync().finally(() => file.close());
    }
    return nodeClock.nowMs() - startMs;
  } finally {
    await rm(directory, { recursive: true });
  }
}

/** On XFS and btrfs `copyFile` only makes a second reference to the blocks, in next to no time. */
async function sharesBlocks(directory: string): Promise<boolean> {
  const probe = join(directory, "probe");
  await writeFile(probe, "probe");
  return copyFile(probe, `${probe}-clone`, constants.COPYFILE_FICLONE_FORCE).then(
    () => true,
    () => false,
  );
}

/** Leaves out pieces of zeros, such as the hole behind the pages of `lmdb`. */
async function copyBytes(from: string, to: string): Promise<void> {
  const [piece, zeros] = [Buffer.alloc(PIECE_BYTES), Buffer.alloc(PIECE_BYTES)];
  const source = await open(from, "r");
  async function* pieces(): AsyncGenerator<Buffer> {
    for (;;) {
      const { bytesRead } = await source.read(piece, 0, PIECE_BYTES);
      if (bytesRead === 0) return;
      if (!piece.equals(zeros)) yield piece.subarray(0, bytesRead);
    }
  }
  await writeFile(to, pieces()).finally(() => source.close());
}

/** The server runs meanwhile, and its engine may replace some files. */
function unlessReplaced(error: NodeJS.ErrnoException): void {
  if (error.code !== "ENOENT") throw error;
}
