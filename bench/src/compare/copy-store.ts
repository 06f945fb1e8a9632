import { copyFile, mkdir, open, readdir, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { nodeClock } from "@kvorum/base/node";

/**
 * Copies the files of a data directory without its log, as `cp` and `sync` do, and removes the copy.
 * @returns the milliseconds until it was on the disk
 */
export async function copyStore(dataDir: string): Promise<number> {
  const directory = `${dataDir}-copy`;
  await mkdir(directory);
  try {
    const startMs = nodeClock.nowMs();
    const entries = await readdir(dataDir, { recursive: true, withFileTypes: true });
    const files = entries.filter((one) => one.isFile() && basename(one.parentPath) !== "wal");
    for (const [i, { parentPath, name }] of files.entries()) {
      await copyFile(join(parentPath, name), join(directory, String(i))).catch(unlessReplaced);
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

/** The server runs meanwhile, and its engine may replace some files. */
function unlessReplaced(error: NodeJS.ErrnoException): void {
  if (error.code !== "ENOENT") throw error;
}
