import * as fs from "node:fs";
import { dirname, join } from "node:path";
import type { Prng } from "@kvorum/base";
import koffi from "koffi";
import { type FileSystemName, LoopDisk, usableFileSystems } from "./loop-disk.js";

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
    const directory = this.#directory;
    if (prng?.below(2) === 0) writeSomeBack(directory, prng);
    shutDown(directory);
    this.#disk.mountAgain();
  }

  remove(): void {
    this.#disk.remove();
  }
}

/** Those whose power this machine can cut; it is printed why not that of the others. */
export function powerFileSystems(): FileSystemName[] {
  return usableFileSystems("power losses", (directory, name) => {
    const disk = new LoopDisk(directory, name);
    try {
      // Only there is the call recent. Elsewhere its failure has to fail the tests.
      if (name === "btrfs") shutDown(directory);
    } finally {
      disk.remove();
    }
  });
}

function shutDown(directory: string): void {
  withOpened(directory, (fd) => {
    const isMounted = fs.fstatSync(fd).dev !== fs.statSync(dirname(directory)).dev;
    if (!isMounted) throw new Error(`${directory} is not the test's own file system`);
    const ioctl = libc().func("int ioctl(int, unsigned long, const uint32_t *)");
    check(ioctl(fd, SHUTDOWN, [NO_LOG_FLUSH]), "ioctl");
  });
}

function writeSomeBack(directory: string, prng: Prng): void {
  const syncRange = libc().func("int sync_file_range(int, int64_t, int64_t, unsigned int)");
  const paths = fs.readdirSync(directory, { recursive: true, encoding: "utf8" }).sort();
  for (const path of paths) {
    withOpened(join(directory, path), (fd) => {
      const draw = prng.below(8);
      if (draw === 0) fs.fsyncSync(fd);
      if (draw < 4) return;
      const pages = Math.ceil(fs.fstatSync(fd).size / PAGE_BYTES);
      for (let left = pages && prng.below(RANGES_OF_FILE_MAX); left > 0; left--) {
        // More often near the end, where most files change.
        const first = pages - 1 - Math.floor(prng.float() ** 3 * pages);
        const bytes = (1 + prng.below(pages - first)) * PAGE_BYTES;
        check(syncRange(fd, first * PAGE_BYTES, bytes, SYNC_FILE_RANGE_WRITE_AND_WAIT), path);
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

function libc() {
  return koffi.load(null);
}

function check(result: number, what: string): void {
  if (result !== 0) throw new Error(`${what}: errno ${koffi.errno()}`);
}
