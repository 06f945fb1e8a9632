import {
  close,
  closeSync,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  statfsSync,
  statSync,
} from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { File, FileSystem, PinnedFiles, PinRequest } from "../fs/file-system.js";

/**
 * Closing any other kind of descriptor would drop the locks that the process holds on the file,
 * such as SQLite's. Source: asm-generic/fcntl.h, and filp_flush in fs/open.c of Linux.
 */
const O_PATH = 0o10000000;

/** Source: statfs(2). On NFS and FUSE a pinned file would keep its directory from being removed. */
const EXT4 = 0xef53;

const OPEN_FILES = "/proc/self/fd";

interface Found {
  readonly path: string;
  readonly modifiedMs: number;
}

/** `FileSystem.pinFiles` for ext4. Synchronous, since a store may have thousands of files. */
export function pinFiles(fs: FileSystem, request: PinRequest): PinnedFiles | undefined {
  if (process.platform !== "linux" || statfsSync(request.directory).type !== EXT4) return undefined;
  const { files, directories } = findLarge(request);
  const newest = files.sort((left, right) => right.modifiedMs - left.modifiedMs);
  const pins: number[] = [];
  try {
    for (const { path } of newest.slice(0, request.filesMax)) pins.push(openSync(path, O_PATH));
  } catch (error) {
    for (const pin of pins) closeSync(pin);
    throw error;
  }
  return { takeRemoved: () => takeRemoved(fs, pins.splice(0), directories) };
}

/** Each file once, however many names it has. It follows no link, and stays on one file system. */
function findLarge(request: PinRequest): { files: Found[]; directories: string[] } {
  const files = new Map<number, Found>();
  const directories = [request.directory];
  const { dev } = lstatSync(`${request.directory}/.`);
  for (const directory of directories) {
    for (const name of readdirSync(directory)) {
      const path = join(directory, name);
      const found = request.includes(path) ? lstatSync(path) : undefined;
      if (found?.dev !== dev) continue;
      if (found.isDirectory()) directories.push(path);
      else if (found.isFile() && found.size >= request.bytesMin)
        files.set(found.ino, { path, modifiedMs: found.mtimeMs });
    }
  }
  return { files: [...files.values()], directories };
}

async function takeRemoved(
  fs: FileSystem,
  pins: readonly number[],
  directories: readonly string[],
): Promise<File[]> {
  const files: File[] = [];
  try {
    const removed = pins.filter((pin) => fstatSync(pin).nlink === 0 && !isOpenElsewhere(pin));
    if (removed.length === 0) return [];
    // Those below first: one that is removed meanwhile goes with the sync of its parent.
    for (const directory of directories.toReversed()) {
      await fs.syncDirectory(directory).catch((error: NodeJS.ErrnoException) => {
        if (error.code !== "ENOENT") throw error;
      });
    }
    for (const pin of removed) files.push(await fs.open(`${OPEN_FILES}/${pin}`, "read-write"));
    return files;
  } catch (error) {
    for (const file of files) await file.close();
    throw error;
  } finally {
    // Not on the event loop: after an error this is what frees the space.
    for (const pin of pins) await promisify(close)(pin);
  }
}

/** A scan may still read a table that its engine has replaced. */
function isOpenElsewhere(pin: number): boolean {
  const { dev, ino } = fstatSync(pin);
  return readdirSync(OPEN_FILES).some((descriptor) => {
    const other = statSync(`${OPEN_FILES}/${descriptor}`, { throwIfNoEntry: false });
    return Number(descriptor) !== pin && other?.dev === dev && other.ino === ino;
  });
}
