import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@kvorum/base";
import { BackendError } from "../../port/port.ts";
import { toBackendError } from "../errors/backend-errors.ts";
import { prepareDirectory } from "./directory.ts";
import { loadTryLock } from "./load-try-lock.ts";

export interface DirectoryLock {
  /** Unlocks the directory; idempotent. The lock file stays. */
  release(): Promise<void>;
}

/**
 * Locks a directory against other processes and against a second call in this process. The kernel
 * holds the lock on the open file `lock`, and releases it however the process ends. On Linux it is
 * an open file description lock: unlike a POSIX lock, it survives closing another descriptor of the
 * file.
 * @param path created (0700) if absent
 * @throws BackendError "LOCKED" | "IO" | "NO_SPACE" | "ENGINE", the last if the locking library
 *   can't be loaded
 */
export async function lockDirectory(path: string): Promise<DirectoryLock> {
  const tryLock = loadTryLock();
  await prepareDirectory(path).catch((error: unknown) => {
    throw toBackendError(error, path);
  });
  const file = join(path, "lock");
  let descriptor: number | undefined;
  let isTaken: boolean;
  try {
    descriptor = openSync(file, "a+", 0o600);
    isTaken = !tryLock(descriptor, 0, 0);
  } catch (error) {
    if (descriptor === undefined) throw toBackendError(error, file);
    closeSync(descriptor);
    const advice = "this file system or kernel may have no locks; give a directory on another one";
    const message = `${file} can't be locked (${messageOf(error)}): ${advice}`;
    throw new BackendError("IO", message, { cause: error });
  }
  if (isTaken) {
    closeSync(descriptor);
    throw new BackendError(
      "LOCKED",
      `${path}: another process uses this data directory; stop it, or give another one`,
    );
  }
  let held: number | undefined = descriptor;
  return {
    async release() {
      if (held !== undefined) closeSync(held);
      held = undefined;
    },
  };
}
