import { serverLimits } from "../../shared/limits.ts";
import type { OpenedStore } from "../store/open-store.ts";
import type { ApplyLoopOptions } from "./apply-loop.ts";

/** Estimated engine bytes per entry byte, including the pages that commits copy. */
const ENGINE_FACTOR = 3;

/** The store's backpressure on the apply loop: when committed entries have to wait. */
export function applyPauses(
  opened: OpenedStore,
  space: { readonly storeBytesMax: number },
  isLeader: () => boolean,
): Pick<ApplyLoopOptions, "underPressure" | "isCommitFull" | "turnBytesMax"> {
  return {
    underPressure: (queuedBytes) =>
      opened.buffered.mustWritesWait() ||
      (!isLeader() && outrunsCompactions(opened, space.storeBytesMax, queuedBytes)),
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
 * delays its reads, so it pauses only if the queued entries would reach the capacity, or add a tenth
 * to a store that is beyond it. A hash that blocks the compaction, possibly for minutes, is then
 * aborted.
 * @param capacityBytes infinity for none
 * @param queuedBytes total size of the queued entries
 */
export function outrunsCompactions(
  { store, buffered }: Pick<OpenedStore, "store" | "buffered">,
  capacityBytes: number,
  queuedBytes: number,
): boolean {
  if (!store.isCompacting) return false;
  const { sizeInUseBytes } = buffered.stat();
  const freeBytes = capacityBytes - sizeInUseBytes;
  const growthBytes = ENGINE_FACTOR * (buffered.bufferedBytes + queuedBytes);
  if (growthBytes < (freeBytes > 0 ? freeBytes : capacityBytes / 10)) return false;
  store.expediteCompaction();
  buffered.scaler.lift();
  return true;
}
