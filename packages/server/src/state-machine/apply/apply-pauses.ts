import { serverLimits } from "../../shared/limits.ts";
import type { OpenedStore } from "../store/open-store.ts";
import type { ApplyLoopOptions } from "./apply-loop.ts";

/** Estimated engine bytes per entry byte, including the pages that commits copy. */
const ENGINE_FACTOR = 3;

/** The store's backpressure on the apply loop: when committed entries have to wait. */
export function applyPauses(
  opened: OpenedStore,
  quotaBytes: number,
  isLeader: () => boolean,
): Pick<ApplyLoopOptions, "underPressure" | "isCommitFull" | "turnBytesMax"> {
  return {
    underPressure: (queuedBytes) =>
      opened.buffered.mustWritesWait() ||
      (!isLeader() && outrunsCompactions(opened, quotaBytes, queuedBytes)),
    isCommitFull: () => opened.buffered.isCommitFull,
    turnBytesMax: () =>
      opened.watchHub.isWatched ? serverLimits.watchedTurnBytesMax : Number.POSITIVE_INFINITY,
  };
}

/**
 * Whether a follower should pause applying until the running compaction ends.
 *
 * A follower that catches up applies writes faster than it compacts. It would then hold more
 * past revisions than the others ever did, and raise NOSPACE for the whole cluster. A pause also
 * delays its reads, so it pauses only if the queued entries would reach the quota. A hash that
 * blocks the compaction, possibly for minutes, is then aborted.
 * @param quotaBytes below 0 for none
 * @param queuedBytes total size of the queued entries
 */
export function outrunsCompactions(
  { store, buffered }: Pick<OpenedStore, "store" | "buffered">,
  quotaBytes: number,
  queuedBytes: number,
): boolean {
  if (!store.isCompacting) return false;
  const freeBytes = quotaBytes - buffered.stat().sizeInUseBytes;
  const waits =
    freeBytes > 0 && ENGINE_FACTOR * (buffered.bufferedBytes + queuedBytes) >= freeBytes;
  if (!waits) return false;
  store.expediteCompaction();
  buffered.scaler.lift();
  return true;
}
