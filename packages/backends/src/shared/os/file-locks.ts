import { closeSync, openSync } from "node:fs";
import { linuxFunction } from "@kvorum/base/node";
import type { DirectoryLock } from "./directory-lock.ts";
import { loadTryLock } from "./load-try-lock.ts";

/** The two kinds of whole-file locks that etcd uses. Both methods throw Node's errors. */
export interface FileLocks {
  /** Takes the lock that etcd holds on its WAL segments; undefined if somebody else has it. */
  tryLock(path: string): DirectoryLock | undefined;
  /** Whether a process holds a flock, as bbolt does on its database. False if that is unknown. */
  isFlocked(path: string): boolean;
}

/** LOCK_EX | LOCK_NB */
const EXCLUSIVE_AT_ONCE = 2 | 4;

export const fileLocks: FileLocks = {
  tryLock(path) {
    const tryLock = loadTryLock();
    let held: number | undefined = openSync(path, "r+");
    const close = (): void => {
      if (held !== undefined) closeSync(held);
      held = undefined;
    };
    let isLocked = false;
    try {
      isLocked = tryLock(held, 0, 0);
    } finally {
      if (!isLocked) close();
    }
    return isLocked ? { release: async () => close() } : undefined;
  },

  isFlocked(path) {
    const flock = linuxFunction("int flock(int, int)");
    if (flock === undefined) return false;
    const descriptor = openSync(path, "r+");
    try {
      return flock(descriptor, EXCLUSIVE_AT_ONCE) !== 0;
    } finally {
      closeSync(descriptor);
    }
  },
};

/**
 * A byte past the end of any file, since on SMB a lock blocks writers. macOS locks whole files
 * only.
 */
const [START, BYTES] = process.platform === "darwin" ? [0, 0] : [2 ** 50, 1];

/**
 * Locks a file to tell other processes that it is being written. The lock ends with this process.
 * @returns a function that releases the claim, or undefined if someone else holds it. Claiming a
 *   missing file, or one on a file system without locks, always succeeds.
 */
export function claimFile(path: string): (() => void) | undefined {
  let descriptor: number | undefined;
  const release = (): void => {
    if (descriptor !== undefined) closeSync(descriptor);
    descriptor = undefined;
  };
  try {
    descriptor = openSync(path, "r+");
    if (loadTryLock()(descriptor, START, BYTES)) return release;
    release();
    return undefined;
  } catch {
    // If this error matters, the file's writer hits it too and reports it.
    return release;
  }
}
