import { execFileSync } from "node:child_process";
import { appendFileSync, mkdirSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { systemCode } from "@kvorum/base";

/**
 * The disk's size while it is not meant to be full. It is large because an engine may wait for much
 * free space: RocksDB waits until a whole write buffer would fit.
 */
const LARGE_BYTES = 2 ** 31;
/**
 * tmpfs refuses to shrink below its content, and the engine may still be writing. So the disk
 * shrinks to this much more than is wanted, and a filler file takes the difference.
 */
const HEADROOM_BYTES = 16 << 20;

/**
 * A tmpfs whose free space can be set. It needs Linux and root. A file size limit (RLIMIT_FSIZE)
 * would need neither, but it fails one file with EFBIG, while a full disk fails all with ENOSPC.
 */
export class SmallDisk {
  readonly directory: string;
  readonly #filler: string;

  /** @param directory the mount point, which is created. The disk starts out large. */
  constructor(directory: string) {
    this.directory = directory;
    this.#filler = join(directory, "filler");
    mkdirSync(directory);
    this.#run("mount", "-t", "tmpfs", "-o", `size=${LARGE_BYTES}`, "tmpfs");
  }

  /**
   * Shrinks the disk until only `bytes` are free. The disk must be large: new, or after `enlarge`.
   * @returns the disk's new size, without the filler file
   */
  leaveFree(bytes: number): number {
    const { blocks, bfree, bsize } = statfsSync(this.directory);
    const sizeBytes = (blocks - bfree) * bsize + Math.ceil(bytes);
    this.#run("mount", "-o", `remount,size=${sizeBytes + HEADROOM_BYTES}`);
    this.#append(HEADROOM_BYTES);
    return sizeBytes;
  }

  /** After `leaveFree`, takes all free space except `freeBytes`, as another program might. */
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

  /** Appends this many bytes to the filler file, or as many as fit. */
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
