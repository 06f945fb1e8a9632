import { execFileSync } from "node:child_process";
import { mkdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "./processes.js";

/** A real file system in a file: engines write past any simulated one. */
export class LoopDisk {
  readonly #directory: string;
  readonly #fileSystem: FileSystemName;
  readonly #image = join(scratchDirectory("image"), "image");
  #isMounted = false;

  /**
   * @param directory is made, and is the disk until `remove`
   * @param sizeBytes sparse: it takes what is written
   */
  constructor(directory: string, fileSystem: FileSystemName, sizeBytes = DISK_BYTES_MIN) {
    this.#directory = directory;
    this.#fileSystem = fileSystem;
    mkdirSync(directory, { recursive: true });
    writeFileSync(this.#image, "");
    truncateSync(this.#image, sizeBytes);
    run(`mkfs.${fileSystem}`, "-q", ...OPTIONS[fileSystem].make, this.#image);
    this.#mount();
  }

  /** No process may use the disk. */
  mountAgain(): void {
    run("umount", this.#directory);
    this.#isMounted = false;
    // A mount namespace of another test may hold the old file system: it would be mounted as it is.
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

/** Source: mkfs.xfs refuses less. */
const DISK_BYTES_MIN = 300 << 20;

/** A sync on ext4 or XFS takes earlier changes of names along; one on btrfs mostly does not. */
const OPTIONS = {
  // Without `noauto_da_alloc` ext4 makes up for a missing sync before a rename.
  ext4: {
    make: ["-N", "4096", "-m", "0", "-b", "4096", "-J", "size=16", "-E", "lazy_journal_init=1"],
    mount: "loop,noauto_da_alloc,noinit_itable",
  },
  xfs: { make: [], mount: "loop" },
  btrfs: { make: [], mount: "loop" },
} as const;

export type FileSystemName = keyof typeof OPTIONS;

/**
 * The file systems on which `probe` works here; it is printed why the others don't.
 * KVORUM_TEST_FILE_SYSTEMS=xfs,btrfs names those to try.
 * @param purpose what is skipped without them
 */
export function usableFileSystems(
  purpose: string,
  probe = (directory: string, name: FileSystemName) => new LoopDisk(directory, name).remove(),
): FileSystemName[] {
  const known = Object.keys(OPTIONS);
  const names = process.env.KVORUM_TEST_FILE_SYSTEMS?.toLowerCase().split(",") ?? known;
  return names.filter((name): name is FileSystemName => {
    if (!known.includes(name)) {
      throw new Error(`KVORUM_TEST_FILE_SYSTEMS has "${name}": choose from ${known.join(", ")}`);
    }
    try {
      probe(scratchDirectory("probe"), name as FileSystemName);
      return true;
    } catch (error) {
      console.log(`skipped: ${purpose} on ${name}, for want of root or of support: ${error}`);
      return false;
    }
  });
}

function run(program: string, ...args: string[]): void {
  execFileSync(program, args, { stdio: "pipe" });
}
