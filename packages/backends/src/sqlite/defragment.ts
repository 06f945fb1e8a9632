import { freeBytesAt } from "@kvorum/base/node";
import { STEP_FREE_SPACE_FACTOR } from "../limits.js";
import { checkRoom } from "../os/check-free-space.js";
import type { BackendStat, DefragmentProgress } from "../port.js";
import { SQLITE_FREE_LIST, SQLITE_VACUUM_STEP_BYTES } from "./limits.js";
import type { Work } from "./messages.js";

/** What a defragmentation needs of the store. */
export interface DefragmentHost {
  readonly directory: string;
  stat(): BackendStat;
  journalBytes(): number;
  ask(work: Work): Promise<void>;
  /** Waits until a step may add to SQLite's WAL. @param report may end the wait by throwing */
  roomInJournal(report: () => void): Promise<void>;
  /** Has the file cut, now or behind the last view. */
  finish(): Promise<void>;
}

/**
 * Reclaims as many pages as are free now, in small steps between commits. The store's size is no
 * measure of progress: the pages that a step moves make SQLite's WAL grow by more than the file
 * shrinks.
 *
 * A long free list is sorted (`free-list.ts`), and again once commits have taken or added many.
 *
 * Rejected: `auto_vacuum = FULL` does all in one commit, which can't be interrupted. For 6 GB it
 * took 55 s and a WAL of 6 GB.
 */
export async function defragment(
  host: DefragmentHost,
  onProgress: (progress: DefragmentProgress) => void,
): Promise<void> {
  let usedBytes = host.stat().sizeInUseBytes;
  const totalBytes = host.stat().sizeBytes - usedBytes;
  let unsortedBytes = totalBytes;
  for (let doneBytes = 0; doneBytes < totalBytes; doneBytes += SQLITE_VACUUM_STEP_BYTES) {
    await host.roomInJournal(() => onProgress({ doneBytes, totalBytes }));
    const stepBytes = Math.min(SQLITE_VACUUM_STEP_BYTES, totalBytes - doneBytes);
    await checkRoom(host.directory, STEP_FREE_SPACE_FACTOR * stepBytes);
    const { sizeBytes, sizeInUseBytes } = host.stat();
    const unusedBytes = sizeBytes - sizeInUseBytes;
    unsortedBytes = Math.min(unusedBytes, unsortedBytes + Math.abs(sizeInUseBytes - usedBytes));
    usedBytes = sizeInUseBytes;
    const isDue = unsortedBytes > SQLITE_FREE_LIST.unsortedBytesMax;
    if (isDue && (await canSort(host, unusedBytes))) {
      await host.ask("sort");
      unsortedBytes = 0;
    }
    await host.ask("vacuum");
  }
  await host.finish();
  onProgress({ doneBytes: totalBytes, totalBytes });
}

/**
 * Sorting needs disk space for the list and the next step. Otherwise slow steps free some first.
 */
async function canSort(host: DefragmentHost, unusedBytes: number): Promise<boolean> {
  const { journalBytesMax, share } = SQLITE_FREE_LIST;
  if (host.journalBytes() > journalBytesMax) return false;
  const freeBytes = (await freeBytesAt(host.directory)) ?? Number.POSITIVE_INFINITY;
  return freeBytes >= STEP_FREE_SPACE_FACTOR * (unusedBytes * share + SQLITE_VACUUM_STEP_BYTES);
}
