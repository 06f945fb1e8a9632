import type { OpenedStore } from "../state/open-store.js";

/** What bytes of entries may take in an engine, with the pages that its commits copy. */
const ENGINE_FACTOR = 3;

/**
 * Whether a follower's entries should wait for the compaction under way. One that catches up applies
 * writes faster than it does the compactions between them; so it would hold more history than the
 * others ever did, and raise NOSPACE for all. Its reads wait with the entries: so only when these would
 * bring it to the quota. A hash that holds the compaction up, for minutes maybe, is ended then.
 * @param quotaBytes below 0 for none
 * @param queuedBytes of the entries that wait
 */
export function outrunsCompactions(
  { store, buffered }: Pick<OpenedStore, "store" | "buffered">,
  quotaBytes: number,
  queuedBytes: number,
): boolean {
  if (!store.isCompacting) return false;
  const roomBytes = quotaBytes - buffered.stat().sizeInUseBytes;
  const waits =
    roomBytes > 0 && ENGINE_FACTOR * (buffered.bufferedBytes + queuedBytes) >= roomBytes;
  if (!waits) return false;
  store.hurryCompaction();
  buffered.share.lift();
  return true;
}
