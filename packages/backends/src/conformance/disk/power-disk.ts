import * as fs from "node:fs";
import { join } from "node:path";
import type { Prng } from "@kvorum/base";
import { linuxFunction, type NativeFunction } from "@kvorum/base/node";
import { type FileSystemName, isOnLoopDisk, LoopDisk } from "./loop-disk.js";

const IMAGE_BYTES = 8 * 1024 ** 3;
const PAGE_BYTES = 4096;
const RANGES_OF_FILE_MAX = 8;

/**
 * The file system stops at once, and writes neither its journal nor data. Source: fs/ext4/ext4.h of
 * Linux. XFS has the same numbers, and so has btrfs in recent kernels.
 */
const SHUTDOWN = 0x8004587d;
const NO_LOG_FLUSH = 2;
/** Source: linux/fs.h. Writes pages and waits for them, as the system may at any time by itself. */
const SYNC_FILE_RANGE_WRITE_AND_WAIT = 7;

/** A real file system whose power can be cut. */
export class PowerDisk {
  readonly #directory: string;
  readonly #disk: LoopDisk;

  /** @param directory is made, and is the disk until `remove` */
  constructor(directory: string, fileSystem: FileSystemName) {
    this.#directory = directory;
    this.#disk = new LoopDisk(directory, fileSystem, IMAGE_BYTES);
  }

  /**
   * What was not synced is lost. No process may use the disk.
   * @param prng may draw some pages and files that the system had written by itself
   */
  cutPower(prng?: Prng): void {
    if (prng?.below(2) === 0) writeSomeBack(this.#directory, prng);
    openPowerSwitch(this.#directory)();
    this.restorePower();
  }

  /** Mounts the disk again after `openPowerSwitch` has cut its power. No process may use it. */
  restorePower(): void {
    this.#disk.mountAgain();
  }

  remove(): void {
    this.#disk.remove();
  }
}

/**
 * Opens a `PowerDisk`, also in another process, and returns a function that cuts its power without
 * any delay. The file system is verified through the very descriptor that will shut it down.
 * @throws Error if `directory` is on any other file system
 */
export function openPowerSwitch(directory: string): () => void {
  const ioctl = libc("int ioctl(int, unsigned long, const uint32_t *)");
  const fd = fs.openSync(directory, "r");
  try {
    if (!isOnLoopDisk(fd, directory))
      throw new Error(`${directory} is not a disk that the kit made`);
  } catch (error) {
    fs.closeSync(fd);
    throw error;
  }
  return () => {
    const result = ioctl(fd, SHUTDOWN, [NO_LOG_FLUSH]);
    fs.closeSync(fd);
    check(result, `shutting down ${directory}`);
  };
}

function writeSomeBack(directory: string, prng: Prng): void {
  const syncRange = libc("int sync_file_range(int, int64_t, int64_t, unsigned int)");
  const paths = fs.readdirSync(directory, { recursive: true, encoding: "utf8" }).sort();
  for (const path of paths) {
    const stat = fs.lstatSync(join(directory, path));
    // An engine may leave a socket, a pipe or a link, which can't be opened or leads elsewhere.
    if (!stat.isFile() && !stat.isDirectory()) continue;
    withOpened(join(directory, path), (fd) => {
      const draw = prng.below(8);
      if (draw === 0) fs.fsyncSync(fd);
      if (draw < 4) return;
      const pages = Math.ceil(fs.fstatSync(fd).size / PAGE_BYTES);
      for (let left = pages && prng.below(RANGES_OF_FILE_MAX); left > 0; left--) {
        // More often near the end, where most files change.
        const first = pages - 1 - Math.floor(prng.float() ** 3 * pages);
        const bytes = (1 + prng.below(pages - first)) * PAGE_BYTES;
        check(
          syncRange(fd, first * PAGE_BYTES, bytes, SYNC_FILE_RANGE_WRITE_AND_WAIT),
          `writing ${path}`,
        );
      }
    });
  }
}

function withOpened(path: string, use: (fd: number) => void): void {
  const fd = fs.openSync(path, "r");
  try {
    use(fd);
  } finally {
    fs.closeSync(fd);
  }
}

function libc(declaration: string): NativeFunction {
  const found = linuxFunction(declaration);
  if (found === undefined) throw new Error("a power cut needs 64-bit Linux");
  return found;
}

function check(result: number, what: string): void {
  if (result !== 0) throw new Error(`${what} failed`);
}
