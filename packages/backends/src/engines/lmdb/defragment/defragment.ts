import { cleanUpAfter, Pacer } from "@kvorum/base";
import { type FileHandle, nodeClock, open, rename } from "@kvorum/base/node";
import type { BackendError, DefragmentProgress } from "../../../port/port.ts";
import { toBackendError } from "../../../shared/errors/backend-errors.ts";
import { checkFreeSpace } from "../../../shared/os/check-free-space.ts";
import { syncDirectory } from "../../../shared/os/directory.ts";
import { explainWrite } from "../../../shared/os/write-error.ts";
import type { Commits } from "../commit/messages.ts";
import { copyFile, dataFile, numberOf, removeData } from "../data-file.ts";
import { type Environment, openEnvironment, statOf } from "../environment.ts";
import {
  LMDB_COPY_SYNC_BYTES,
  LMDB_COPY_URGENT_BYTES,
  LMDB_EMPTY_COPY_BYTES,
  LMDB_SLEEP_RATIO,
} from "../limits.ts";

/** What a defragmentation needs of the store. */
export interface DefragmentHost {
  readonly directory: string;
  readonly environment: Environment;
  readonly commits: Commits;
  /** See `Backend.defragment`. */
  maySkipPauses(): boolean;
  /** @throws BackendError when the store has failed or is being closed */
  check(): void;
  /** Ends the use of the store; returns the error that it ends with. */
  fail(error: BackendError): BackendError;
  /** Blocks new commits, and resolves when those in flight have settled. */
  pause(): Promise<void>;
}

/**
 * Writes a compact copy beside the store, in small steps between commits, then briefly pauses
 * commits and switches to it. Reads continue throughout. Returns the environment of the new file;
 * the old one stays open.
 *
 *     ((step -> sleep) ... sync -> sleep) ... -> pause -> last step -> sync -> rename -> open
 *
 * @throws BackendError the store keeps using its old file, unless it has itself failed
 */
export async function defragment(
  host: DefragmentHost,
  onProgress: (progress: DefragmentProgress) => void,
): Promise<Environment> {
  const { directory, environment } = host;
  const path = copyFile(directory);
  try {
    await removeData(path);
    await writeCopy(host, path, onProgress);
  } catch (error) {
    const reason = await explainWrite(error, {
      file: path,
      directory,
      bytes: LMDB_COPY_SYNC_BYTES,
    });
    await host.commits.ask({ kind: "endCopy" }).catch(() => {});
    throw await cleanUpAfter(reason, () => removeData(path));
  }
  try {
    return await openCopy(directory, environment);
  } catch (error) {
    // The next start may find the new file, so nothing may be committed to the old one any more.
    throw host.fail(toBackendError(error, path));
  }
}

/** Replaces the store's file with the complete, synced copy, and opens it. */
export async function openCopy(directory: string, { file }: Environment): Promise<Environment> {
  const path = copyFile(directory);
  const next = dataFile(directory, numberOf(file) + 1);
  await rename(path, next);
  await syncDirectory(directory);
  await removeData(path);
  return openEnvironment(next);
}

/** Returns when the copy is whole, synced and closed, and commits wait. */
async function writeCopy(
  host: DefragmentHost,
  path: string,
  onProgress: (progress: DefragmentProgress) => void,
): Promise<void> {
  // LMDB ends the process with a signal when it can't make its files.
  await checkFreeSpace(
    host.directory,
    statOf(host.environment).sizeInUseBytes + LMDB_EMPTY_COPY_BYTES,
  );
  await host.commits.ask({ kind: "beginCopy" });
  const file = await open(path, "r+");
  try {
    await copyInSteps(host, file, onProgress);
    await host.pause();
    await host.commits.ask({ kind: "finishCopy" });
    await host.commits.ask({ kind: "endCopy" });
    await file.datasync();
  } finally {
    await file.close();
  }
}

/**
 * Copies in steps so short that a waking thread soon gets a CPU. Every few steps the copy is synced
 * in the thread pool, because a large burst of disk writes would delay WAL syncs. Sleeps leave CPU
 * and disk to requests. Without requests, the steps are long and there is no sleep.
 */
async function copyInSteps(
  host: DefragmentHost,
  file: FileHandle,
  onProgress: (progress: DefragmentProgress) => void,
): Promise<void> {
  const totalBytes = statOf(host.environment).sizeInUseBytes;
  const pacer = new Pacer("defragmentation", nodeClock);
  let doneBytes = 0;
  let copiedBytes = 0;
  let syncedBytes = 0;
  let isIdle = false;
  for (let isComplete = false; !isComplete;) {
    host.check();
    onProgress({ doneBytes, totalBytes });
    await checkFreeSpace(host.directory, totalBytes - doneBytes);
    const startMs = performance.now();
    const { copied } = await host.commits.ask({ kind: "copyStep", isLong: isIdle });
    isComplete = copied!.isComplete;
    const isUrgent = !isIdle && copied!.bytes - copiedBytes > LMDB_COPY_URGENT_BYTES;
    isIdle = host.maySkipPauses();
    copiedBytes = copied!.bytes;
    if (isComplete || copiedBytes - syncedBytes >= LMDB_COPY_SYNC_BYTES) {
      await file.datasync();
      syncedBytes = copiedBytes;
    }
    const tookMs = performance.now() - startMs;
    // In pages, as the total: a value of 2.1 kB takes one of 4 KiB.
    doneBytes = Math.min(totalBytes, copied!.pagesBytes);
    if (!isComplete && !isIdle && !isUrgent) await pacer.pace(tookMs, LMDB_SLEEP_RATIO);
  }
  onProgress({ doneBytes: totalBytes, totalBytes });
}
