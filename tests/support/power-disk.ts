import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import type { Prng } from "@kvorum/base";
import koffi from "koffi";
import { scratchDirectory } from "./processes.js";

/** Sparse: it takes what is written. */
const IMAGE_BYTES = 8 * 1024 ** 3;
const PAGE_BYTES = 4096;
const RANGES_OF_FILE_MAX = 8;

/** Source: fs/ext4/ext4.h of Linux. The file system stops at once, and writes neither its journal nor data. */
const EXT4_IOC_SHUTDOWN = 0x8004587d;
const EXT4_GOING_FLAGS_NOLOGFLUSH = 2;
/** Source: linux/fs.h. Writes pages and waits for them, as the system may at any time by itself. */
const SYNC_FILE_RANGE_WRITE_AND_WAIT = 7;

/** A real ext4 in a file, whose power can be cut: engines write past any simulated file system. */
export class PowerDisk {
  readonly #directory: string;
  readonly #image = join(scratchDirectory("power"), "image");

  /** @param directory is made, and is the disk until `remove` */
  constructor(directory: string) {
    this.#directory = directory;
    fs.mkdirSync(directory, { recursive: true });
    fs.writeFileSync(this.#image, "");
    fs.truncateSync(this.#image, IMAGE_BYTES);
    run("mkfs.ext4", "-q", "-N", "4096", "-J", "size=16", "-E", "lazy_journal_init=1", this.#image);
    this.#mount();
  }

  /**
   * What was not synced is lost. No process may use the disk.
   * @param prng may draw some pages and files that the system had written by itself
   */
  cutPower(prng?: Prng): void {
    const directory = this.#directory;
    if (prng?.below(2) === 0) writeSomeBack(directory, prng);
    withOpened(directory, (fd) => {
      const isMounted = fs.fstatSync(fd).dev !== fs.statSync(dirname(directory)).dev;
      if (!isMounted) throw new Error(`${directory} is not the test's own file system`);
      const ioctl = libc().func("int ioctl(int, unsigned long, const uint32_t *)");
      check(ioctl(fd, EXT4_IOC_SHUTDOWN, [EXT4_GOING_FLAGS_NOLOGFLUSH]), "ioctl");
    });
    run("umount", directory);
    // A mount namespace of another test may hold the stopped file system: it would be mounted as it is.
    const whileHeld = 'while [ -n "$(losetup -j "$0")" ]; do sleep 0.1; done';
    run("timeout", "60", "sh", "-c", whileHeld, this.#image);
    this.#mount();
  }

  remove(): void {
    run("umount", "-l", this.#directory);
    fs.rmSync(this.#image);
  }

  /** Without `noauto_da_alloc` ext4 makes up for a missing sync before a rename. */
  #mount(): void {
    run("mount", "-o", "loop,noauto_da_alloc,noinit_itable", this.#image, this.#directory);
  }
}

/** Whether this machine has such disks; it is printed why not. */
export function canCutPower(): boolean {
  try {
    new PowerDisk(scratchDirectory("power")).remove();
    return true;
  } catch (error) {
    console.log(`skipped: power losses, which need root, ext4 and loop devices: ${error}`);
    return false;
  }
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

function run(program: string, ...args: string[]): void {
  execFileSync(program, args, { stdio: "pipe" });
}
