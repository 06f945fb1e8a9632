import { closeSync, openSync } from "node:fs";
import { loadTryLock } from "./load-try-lock.js";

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
