// Gives the files that a command has made to the member's user. That user controls the directories,
// and may have put links there, so no name is trusted: each file is opened, judged and changed by
// its descriptor.
import * as fs from "node:fs";
import { dirname, join, resolve } from "node:path";
import { systemCode } from "@kvorum/base";
import { mayWrite, type Owner, statIfVisible } from "./owner.js";

const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
const STICKY = 0o1000;

/** A file that is gone, is a link or a socket, or is out of the caller's reach stays as it is. */
const SKIPPED_CODES = ["ENOENT", "ENOTDIR", "ELOOP", "ENXIO", "EACCES", "EPERM", "EINVAL"];

/** Returns whether to look into the file, if it is a directory. */
type Visitor = (descriptor: number, file: fs.Stats) => boolean;

/** Construct it before the command changes anything. */
export class NewFiles {
  readonly #owner: Owner;
  readonly #existing: readonly string[];
  readonly #missing: readonly string[];
  /** By `inodeOf`. */
  readonly #oldFiles = new Map<string, fs.Stats>();

  /** @param directories where the command makes files; they may be links, or not exist yet */
  constructor(owner: Owner, directories: readonly string[]) {
    this.#owner = owner;
    this.#existing = directories.filter((path) => statIfVisible(path)?.isDirectory());
    this.#missing = directories.filter((path) => !statIfVisible(path)).map(topmostMissing);
    this.#walk((_, file) => {
      if (file.uid !== owner.uid) this.#oldFiles.set(inodeOf(file), file);
      return this.#isOwners(file);
    });
  }

  /** It is synchronous, so that it can run while the process exits. */
  handOver(): void {
    this.#walk((descriptor, file) => {
      const old = this.#oldFiles.get(inodeOf(file));
      const isNew = file.uid === process.geteuid?.() && (!old || isInodeReused(old, file));
      if (!isNew || (file.isFile() && file.nlink > 1)) return this.#isOwners(file);
      fs.fchownSync(descriptor, this.#owner.uid, this.#owner.gid);
      // A power loss must not give the file back to root.
      fs.fsyncSync(descriptor);
      return true;
    });
  }

  /** In any other directory, a new file may be another program's. */
  #isOwners(directory: fs.Stats): boolean {
    const isShared = directory.uid !== this.#owner.uid && (directory.mode & STICKY) !== 0;
    return mayWrite(this.#owner, directory) && !isShared;
  }

  #walk(visitor: Visitor): void {
    // The trailing dot makes the system follow a link to the directory itself.
    for (const path of this.#existing) visit(`${path}/.`, visitor);
    for (const path of this.#missing) visit(path, visitor);
  }
}

/** The first directory that creating `path` makes; `path` itself if its parent exists. */
export function topmostMissing(path: string): string {
  const parent = dirname(resolve(path));
  return statIfVisible(parent) || parent === dirname(parent) ? path : topmostMissing(parent);
}

function visit(path: string, visitor: Visitor): void {
  let descriptor: number | undefined;
  try {
    const named = fs.lstatSync(path);
    if (!named.isFile() && !named.isDirectory()) return;
    descriptor = fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
    const file = fs.fstatSync(descriptor);
    if (!visitor(descriptor, file) || !file.isDirectory()) return;
    // Node has no openat. On Linux this path stays with the directory even if it is replaced.
    const pinned = `/proc/self/fd/${descriptor}`;
    const directory = fs.existsSync(pinned) ? pinned : path;
    for (const name of fs.readdirSync(directory)) visit(join(directory, name), visitor);
  } catch (error) {
    if (!SKIPPED_CODES.includes(systemCode(error) ?? "")) throw error;
  } finally {
    if (descriptor !== undefined) fs.closeSync(descriptor);
  }
}

function inodeOf({ dev, ino }: fs.Stats): string {
  return `${dev}:${ino}`;
}

/**
 * A file system gives a deleted file's inode number to a new one. A later birth time alone doesn't
 * prove that: without statx Node reports the ctime, and overlayfs resets it at a copy-up. So a file
 * must also have been written since, and a directory's times never count.
 */
function isInodeReused(old: fs.Stats, file: fs.Stats): boolean {
  if (old.isFile() !== file.isFile()) return true;
  return file.isFile() && file.birthtimeMs > old.birthtimeMs && file.mtimeMs >= file.birthtimeMs;
}
