import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "@kvorum/base";
import { toBackendError } from "./common/backend-errors.js";
import { prepareDirectory } from "./common/directory.js";
import { loadTryLock } from "./common/load-try-lock.js";
import { BackendError } from "./port.js";

export interface DirectoryLock {
  /** Gives the directory free; idempotent. The file stays. */
  release(): Promise<void>;
}

/**
 * The bytes of the file that are locked; they need not exist. They are those of SQLite's exclusive
 * lock (PENDING_BYTE, RESERVED_BYTE and the shared range of its os.h), by which Kvorum 0.1.0 holds a
 * directory, so that the two keep each other out.
 */
const RANGE = { start: 0x4000_0000, bytes: 512 };

/** There the library locks whole files only, which excludes every range as well. */
const WHOLE = { start: 0, bytes: 0 };

/**
 * Takes a directory for this process alone, against other processes and against a second call here.
 * The kernel holds the lock for the open file `lock` in it, and releases it when the process ends in
 * whatever way. On Linux it is an open file description lock: unlike a POSIX lock it outlives that
 * another descriptor of the file is closed.
 * @param path created (0700) when absent
 * @throws BackendError "LOCKED" | "IO" | "NO_SPACE" | "ENGINE", the last when the library that locks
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
    const { start, bytes } = process.platform === "darwin" ? WHOLE : RANGE;
    isTaken = !tryLock(descriptor, start, bytes);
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
