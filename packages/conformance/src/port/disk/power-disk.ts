import * as fs from "node:fs";
import { join } from "node:path";
import type { Prng } from "@kvorum/base";
import { linuxFunction, type NativeFunction } from "@kvorum/base/node";
import { type FileSystemName, isOnLoopDisk, LoopDisk } from "./loop-disk.ts";

const IMAGE_BYTES = 8 * 1024 ** 3;
const PAGE_BYTES = 4096;
const RANGES_OF_FILE_MAX = 8;

/**
 * The ioctl that stops a file system at once, and its flag to write neither the journal nor data.
 * XFS uses the same numbers, and so does btrfs in recent kernels.
 * Source: fs/ext4/ext4.h of Linux.
 */
const SHUTDOWN = 0x8004587d;
const NO_LOG_FLUSH = 2;
/**
 * The flags of sync_file_range that write pages back and wait, as the kernel may do at any time.
 * Source: linux/fs.h.
 */
const SYNC_FILE_RANGE_WRITE_AND_WAIT = 7;

/** A real file system whose power can be cut. */
export class PowerDisk {
  readonly #directory: string;
  readonly #disk: LoopDisk;

  /** @param directory the mount point, which is created */
  constructor(directory: string, fileSystem: FileSystemName) {
    this.#directory = directory;
    this.#disk = new LoopDisk(directory, fileSystem, IMAGE_BYTES);
  }

  /**
   * Cuts the power, which loses all unsynced data, and mounts the disk again. No process may be
   * using the disk.
   * @param prng if given, half of the cuts first write back some random pages and files, as the
   *   kernel might have done by itself
   */
  cutPower(prng?: Prng): void {
    if (prng?.below(2) === 0) writeSomeBack(this.#directory, prng);
    openPowerSwitch(this.#directory)();
    this.restorePower();
  }

  /** Mounts the disk again after a power cut. No process may be using the disk during this call. */
  restorePower(): void {
    this.#disk.mountAgain();
  }

  remove(): void {
    this.#disk.remove();
  }
}

/**
 * Returns a function that cuts the power of the `PowerDisk` at `directory` without delay. Any
 * process may call this. To avoid shutting down another file system, it checks that the descriptor
 * for the shutdown ioctl is on that disk.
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
        // Pages near the end are chosen more often, because most files change there.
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
