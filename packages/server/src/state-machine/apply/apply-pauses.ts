import { serverLimits } from "../../shared/limits.js";
import type { OpenedStore } from "../store/open-store.js";
import type { ApplyLoopOptions } from "./apply-loop.js";
import { outrunsCompactions } from "./outruns-compactions.js";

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
