import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { systemCode } from "@kvorum/base";

/** An engine may wait for much free space: RocksDB, until a whole write buffer would fit. */
const LARGE_BYTES = 2 ** 31;
/** tmpfs refuses to shrink below what it holds, and the engine may be writing meanwhile. */
const HEADROOM_BYTES = 16 << 20;

/**
 * A file system in memory whose free space can be set. It needs Linux and root. A file size limit
 * (RLIMIT_FSIZE) would not, but it stops one file with EFBIG, and a full disk all with ENOSPC.
 */
export class SmallDisk {
  readonly directory: string;
  readonly #filler: string;

  /** @param directory is made, and is the disk until `remove`. It is large at first. */
  constructor(directory: string) {
    this.directory = directory;
    this.#filler = join(directory, "filler");
    mkdirSync(directory);
    this.#run("mount", "-t", "tmpfs", "-o", `size=${LARGE_BYTES}`, "tmpfs");
  }

  /** Only from a large disk. @returns the bytes that are in use or free afterwards */
  leaveFree(bytes: number): number {
    const { blocks, bfree, bsize } = statfsSync(this.directory);
    const sizeBytes = (blocks - bfree) * bsize + Math.ceil(bytes);
    this.#run("mount", "-o", `remount,size=${sizeBytes + HEADROOM_BYTES}`);
    this.#append(HEADROOM_BYTES);
    return sizeBytes;
  }

  /** Takes what `leaveFree` has left but these bytes, as another program would. */
  fillUpTo(freeBytes: number): void {
    const { bfree, bsize } = statfsSync(this.directory);
    this.#append(Math.max(0, Math.floor(bfree * bsize - freeBytes)));
  }

  enlarge(): void {
    rmSync(this.#filler, { force: true });
    this.#run("mount", "-o", `remount,size=${LARGE_BYTES}`);
  }

  remove(): void {
    this.#run("umount", "-l");
  }

  /** As many as fit. */
  #append(bytes: number): void {
    try {
      appendFileSync(this.#filler, Buffer.alloc(bytes));
    } catch (error) {
      if (systemCode(error) !== "ENOSPC") throw error;
    }
  }

  #run(program: string, ...args: string[]): void {
    execFileSync(program, [...args, this.directory], { stdio: "pipe" });
  }
}
