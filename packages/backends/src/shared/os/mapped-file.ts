import { closeSync, openSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { systemCode } from "@kvorum/base";
import { linuxFunction } from "@kvorum/base/node";

/** Source: statfs(2). */
const BTRFS = 0x9123683e;

/** Source: linux/fs.h. PowerPC numbers its calls otherwise, and refuses this one. */
const FS_IOC_SETFLAGS = 0x40086602;
const FS_NOCOW_FL = 0x800000;

/**
 * Creates a lock file that a library will write through a memory map. Such a write must need no
 * disk space: on a full disk, Linux kills the process with SIGBUS. So the file's blocks are
 * allocated at once, and copy-on-write is turned off on btrfs.
 *
 * An existing file is not even opened: closing it would drop the library's locks in this process.
 * Not for data, since btrfs keeps no checksums of such a file and can't repair it from a mirror.
 * @param sizeBytes 0 if the library writes each page before it maps it
 * @throws Node's error, after removing the file
 */
export function createMappedFile(path: string, sizeBytes: number): void {
  const isOnBtrfs = isBtrfs(dirname(path));
  if (sizeBytes === 0 && !isOnBtrfs) return;
  let descriptor: number;
  try {
    descriptor = openSync(path, "wx", 0o664);
  } catch (error) {
    if (systemCode(error) === "EEXIST") return;
    throw error;
  }
  try {
    if (isOnBtrfs) forbidCopyOnWrite(descriptor);
    writeFileSync(descriptor, Buffer.alloc(sizeBytes));
  } catch (error) {
    rmSync(path, { force: true });
    throw error;
  } finally {
    closeSync(descriptor);
  }
}

function isBtrfs(directory: string): boolean {
  try {
    return statfsSync(directory).type === BTRFS;
  } catch {
    // Some file systems fail statfs, but not btrfs. Any other cause shows when the file is opened.
    return false;
  }
}

/** As `chattr +C`, which works on an empty file only. */
function forbidCopyOnWrite(descriptor: number): void {
  const ioctl = linuxFunction("int ioctl(int, unsigned long, const int *)");
  ioctl?.(descriptor, FS_IOC_SETFLAGS, Int32Array.of(FS_NOCOW_FL));
}
