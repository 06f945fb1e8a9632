import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { mountOf } from "./mounts.ts";

/**
 * A real file system in an image file. Native engines would bypass a simulated one. It needs Linux
 * and root.
 */
export class LoopDisk {
  readonly #directory: string;
  readonly #fileSystem: FileSystemName;
  readonly #image: string;
  #isMounted = false;

  /**
   * @param directory the mount point, which is created. The image file lies beside it.
   * @param sizeBytes the disk's size. The image is sparse, so only written data takes space.
   */
  constructor(directory: string, fileSystem: FileSystemName, sizeBytes = DISK_BYTES_MIN) {
    this.#directory = directory;
    this.#fileSystem = fileSystem;
    this.#image = imageOf(directory);
    mkdirSync(directory, { recursive: true });
    // Only a file that was created here is ever formatted.
    writeFileSync(this.#image, "", { flag: "wx", mode: 0o600 });
    try {
      truncateSync(this.#image, sizeBytes);
      run(`mkfs.${fileSystem}`, "-q", ...OPTIONS[fileSystem].make, this.#image);
      this.#mount();
    } catch (error) {
      this.remove();
      throw error;
    }
  }

  /** Unmounts the disk and mounts it again. No process may be using it. */
  mountAgain(): void {
    run("umount", this.#directory);
    this.#isMounted = false;
    // Another mount namespace may still hold the old file system. A mount would then reuse it
    // instead of reading the image, so this waits until the loop device is released.
    const whileHeld = 'while [ -n "$(losetup -j "$0")" ]; do sleep 0.1; done';
    run("timeout", "60", "sh", "-c", whileHeld, this.#image);
    this.#mount();
  }

  remove(): void {
    if (this.#isMounted) run("umount", "-l", this.#directory);
    rmSync(this.#image);
  }

  #mount(): void {
    run("mount", "-o", OPTIONS[this.#fileSystem].mount, this.#image, this.#directory);
    this.#isMounted = true;
  }
}

/** Whether the open file `fd` is on the `LoopDisk` that is mounted at `directory`. */
export function isOnLoopDisk(fd: number, directory: string): boolean {
  const source = mountOf(fd)?.source;
  const devices = run("losetup", "-j", imageOf(directory)).split("\n");
  return source !== undefined && devices.some((line) => line.startsWith(`${source}: `));
}

function imageOf(directory: string): string {
  return `${resolve(directory)}.image`;
}

/** Source: mkfs.xfs refuses a smaller disk. */
const DISK_BYTES_MIN = 300 << 20;

/**
 * The options of mkfs and mount. On ext4 and XFS, a sync also makes earlier directory changes
 * durable. On btrfs it mostly does not.
 */
const OPTIONS = {
  // Without `noauto_da_alloc`, ext4 would hide a missing sync before a rename.
  ext4: {
    make: ["-N", "4096", "-m", "0", "-b", "4096", "-J", "size=16", "-E", "lazy_journal_init=1"],
    mount: "loop,noauto_da_alloc,noinit_itable",
  },
  xfs: { make: [], mount: "loop" },
  btrfs: { make: [], mount: "loop" },
} as const;

export type FileSystemName = keyof typeof OPTIONS;

export const FILE_SYSTEMS: readonly FileSystemName[] = ["ext4", "xfs", "btrfs"];

function run(program: string, ...args: string[]): string {
  return execFileSync(program, args, { stdio: "pipe", encoding: "utf8" });
}
