import type { BackendStat, DefragmentProgress } from "../../port/port.ts";
import { STEP_FREE_SPACE_FACTOR } from "../../shared/limits.ts";
import { checkFreeSpace } from "../../shared/os/check-free-space.ts";
import { SQLITE_REPACK, SQLITE_VACUUM_STEP_BYTES } from "./limits.ts";
import type { Work, WorkDone } from "./messages.ts";

/** What a defragmentation needs of the store. */
export interface DefragmentHost {
  readonly directory: string;
  stat(): BackendStat;
  ask(work: Work): Promise<WorkDone>;
  /** Waits until a step may add to SQLite's WAL. @param report may end the wait by throwing */
  awaitWalSpace(report: () => void): Promise<void>;
  /** Truncates the file, now or when the last view closes. */
  finish(): Promise<void>;
}

/**
 * Repacks half-empty pages, then reclaims as many as are free, in small steps between commits. The
 * store's size is no measure of progress: the pages that a step moves make SQLite's WAL grow by
 * more than the file shrinks.
 *
 * SQLite searches its free list for each page that it moves, so the time is quadratic in the free
 * space: with 6 GB free a step took 380 ms. `kvorumutl convert` is the quick way for such a store.
 *
 * Rejected: `auto_vacuum = FULL` does all in one commit, which can't be interrupted. For 6 GB it
 * took 55 s and a WAL of 6 GB. Sorting the free list means writing frames into SQLite's live WAL.
 */
export async function defragment(
  host: DefragmentHost,
  onProgress: (progress: DefragmentProgress) => void,
): Promise<void> {
  const { sizeBytes, sizeInUseBytes: usedBytes } = host.stat();
  const totalBytes = usedBytes + sizeBytes;
  const step = async (work: Work, { doneBytes, bytes }: Record<"doneBytes" | "bytes", number>) => {
    await host.awaitWalSpace(() => onProgress({ doneBytes, totalBytes }));
    await checkFreeSpace(host.directory, STEP_FREE_SPACE_FACTOR * bytes);
    return host.ask(work);
  };
  // The bound in bytes ends the pass even if writes add records faster.
  const bytes = Math.min(SQLITE_REPACK.stepBytes, usedBytes);
  let repackAfter: Uint8Array | undefined = new Uint8Array(0);
  for (let doneBytes = 0; repackAfter !== undefined && doneBytes < usedBytes; doneBytes += bytes) {
    ({ repackAfter } = await step({ repackAfter }, { doneBytes, bytes }));
  }
  const packed = host.stat();
  const freeBytes = Math.min(sizeBytes, packed.sizeBytes - packed.sizeInUseBytes);
  for (let leftBytes = freeBytes; leftBytes > 0; leftBytes -= SQLITE_VACUUM_STEP_BYTES) {
    const bytes = Math.min(SQLITE_VACUUM_STEP_BYTES, leftBytes);
    await step("vacuum", { doneBytes: totalBytes - leftBytes, bytes });
  }
  await host.finish();
  onProgress({ doneBytes: totalBytes, totalBytes });
}
