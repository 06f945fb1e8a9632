import { closeSync, constants, existsSync, fsyncSync, openSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import type { File, FileSystem, OpenMode } from "../fs/file-system.ts";
import { freeBytesAt } from "./free-bytes.ts";
import {
  type FileHandle,
  heldDirectories,
  link,
  lstat,
  mkdir,
  open,
  readdir,
  readFile,
  realpath,
  rename,
  rm,
  stat,
  symlink,
} from "./io/blocking-calls.ts";
import { pinDirectory } from "./pin-directory.ts";

const OWNER_ONLY_FILE = 0o600;
const OWNER_ONLY_DIRECTORY = 0o700;
/** The unit of `st_blocks`. Source: inode(7). */
const STAT_BLOCK_BYTES = 512;

const FLAGS: Record<OpenMode, number> = {
  read: constants.O_RDONLY,
  "read-write": constants.O_RDWR,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
  "read-write-durable": constants.O_RDWR | constants.O_DSYNC,
  "create-durable": constants.O_RDWR | constants.O_CREAT | constants.O_EXCL | constants.O_DSYNC,
};

/**
 * libuv splits more parts into several system calls, and reports the failure of a later one as a
 * short write. Source: IOV_MAX; uv__fs_write_all.
 */
const CALL_PARTS_MAX = 1_024;

class NodeFile implements File {
  readonly path: string;
  readonly #handle: FileHandle;
  /**
   * On macOS, O_DSYNC leaves the data in the drive's cache. Only F_FULLFSYNC flushes that, and it
   * is what Node's syncs call there. Source: uv__fs_fsync in libuv.
   */
  readonly #syncsAfterWrite: boolean;

  constructor(path: string, handle: FileHandle, mode: OpenMode) {
    this.path = path;
    this.#handle = handle;
    this.#syncsAfterWrite = process.platform === "darwin" && mode.endsWith("-durable");
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    // A short write is legal (a signal, a nearly full disk): go on until all is written or it
    // fails.
    for (let done = 0; done < bytes.length;) {
      const { bytesWritten } = await this.#handle.write(
        bytes,
        done,
        bytes.length - done,
        position + done,
      );
      done += bytesWritten;
    }
    if (this.#syncsAfterWrite) await this.sync();
  }

  async writeParts(parts: readonly Uint8Array[], position: number): Promise<void> {
    let at = position;
    for (let first = 0; first < parts.length; first += CALL_PARTS_MAX) {
      const some = parts.slice(first, first + CALL_PARTS_MAX);
      const bytes = some.reduce((sum, { length }) => sum + length, 0);
      const { bytesWritten: done } = await this.#handle.writev(some, at);
      if (done < bytes) await this.write(Buffer.concat(some).subarray(done), at + done);
      at += bytes;
    }
    if (this.#syncsAfterWrite) await this.sync();
  }

  async read(into: Uint8Array, position: number): Promise<number> {
    return (await this.#handle.read(into, 0, into.length, position)).bytesRead;
  }

  truncate(sizeBytes: number): Promise<void> {
    return this.#handle.truncate(sizeBytes);
  }

  sync(): Promise<void> {
    return this.#handle.datasync();
  }

  async nameCount(): Promise<number> {
    return (await this.#handle.stat()).nlink;
  }

  async sizeBytes(): Promise<number> {
    return (await this.#handle.stat()).size;
  }

  close(): Promise<void> {
    return this.#handle.close();
  }
}

async function openFile(path: string, mode: OpenMode): Promise<File> {
  return new NodeFile(path, await open(path, FLAGS[mode], OWNER_ONLY_FILE), mode);
}

/**
 * Avoids Node's `recursive`, which loops forever if mkdir fails with ENOENT although the parent
 * exists, as it does below /proc.
 */
async function makeDirectory(path: string, hasParent = false): Promise<void> {
  try {
    await mkdir(path, { mode: OWNER_ONLY_DIRECTORY });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EEXIST" && (await isDirectory(path))) return;
    const parent = dirname(path);
    if (code !== "ENOENT" || parent === path || hasParent) throw error;
    await makeDirectory(parent);
    await makeDirectory(path, true);
  }
}

async function isDirectory(path: string): Promise<boolean> {
  return stat(path).then(
    (found) => found.isDirectory(),
    () => false,
  );
}

/** The machine's file system. */
export const nodeFileSystem: FileSystem = {
  open: openFile,
  readFile: (path) => readFile(path),
  async writeFile(path, bytes) {
    const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC;
    const handle = await open(path, flags, OWNER_ONLY_FILE);
    try {
      await handle.writeFile(bytes);
      await handle.sync();
    } finally {
      await handle.close();
    }
  },
  writeFileSync(path, bytes) {
    heldDirectories.checkSync(path);
    try {
      writeFileSync(path, bytes, { mode: OWNER_ONLY_FILE, flush: true });
    } finally {
      // A full disk may have taken the name without the content.
      const directory = openSync(dirname(path), constants.O_RDONLY);
      try {
        fsyncSync(directory);
      } finally {
        closeSync(directory);
      }
    }
  },
  list: async (path) => (await readdir(path)).sort(),
  makeDirectory: (path) => makeDirectory(path),
  rename,
  link,
  symlink,
  remove: (path, options) => rm(path, { recursive: options?.recursive ?? false }),
  async stat(path) {
    try {
      const found = await stat(path);
      return {
        sizeBytes: found.size,
        isDirectory: found.isDirectory(),
        isSpecial: !found.isDirectory() && !found.isFile(),
        modifiedMs: found.mtimeMs,
        device: found.dev,
        freeableBytes: found.nlink === 1 ? found.blocks * STAT_BLOCK_BYTES : 0,
      };
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      // ENOTDIR: one of the parents is a file, so nothing can stand below it.
      if (code === "ENOENT" || code === "ENOTDIR") return undefined;
      throw error;
    }
  },
  async isElsewhere(path) {
    try {
      const found = await lstat(path);
      if (found.isSymbolicLink()) return true;
      // On an overlay file system, each file reports the device of its layer.
      if (!found.isDirectory()) return false;
      return found.dev !== (await stat(dirname(path))).dev || (await isMountPoint(path));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
      throw error;
    }
  },
  realPath: (path) => realpath(path),
  freeBytes: (path) => freeBytesAt(path),
  async syncDirectory(path) {
    const handle = await open(path, constants.O_RDONLY);
    try {
      await handle.sync();
    } finally {
      await handle.close();
    }
  },
  holdDirectory: (path) =>
    existsSync(path) ? heldDirectories.hold(path, pinDirectory(path)) : new DisposableStack(),
  checkHeld: (path) => heldDirectories.check(path),
};

/**
 * Whether Linux lists a mount at this directory. A bind mount may have its parent's device.
 * Source: proc_pid_mountinfo(5); the fifth field has blanks and backslashes in octal.
 * @throws ENOENT
 */
async function isMountPoint(directory: string): Promise<boolean> {
  // Other systems, and sandboxes, have no such list.
  const mounts = await readFile("/proc/self/mountinfo").then(String, () => "");
  const octal = (letter: string) => `\\${letter.charCodeAt(0).toString(8).padStart(3, "0")}`;
  const field = (await realpath(directory)).replace(/[ \t\n\\]/g, octal);
  return mounts.split("\n").some((line) => line.split(" ")[4] === field);
}
