import { closeSync, openSync } from "node:fs";
import { loadTryLock } from "./common/load-try-lock.js";

/** A byte that no file has, since on SMB a lock keeps writers out. On macOS only whole files are locked. */
const [START, BYTES] = process.platform === "darwin" ? [0, 0] : [2 ** 50, 1];

/**
 * Tells other processes that a file is being written, until this one ends in whatever way.
 * @returns what gives it free, or undefined when another has claimed it. A file that is not there, or
 *   on a file system without locks, is anybody's.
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
    // Whoever writes the file meets what matters of this error, and tells it.
    return release;
  }
}
