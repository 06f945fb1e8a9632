import type { OpenedStore } from "../state/open-store.js";

/**
 * Whether a member that catches up should let its entries wait. It applies writes faster than it does
 * the compactions between them; so it would hold more history than the others ever did, and raise
 * NOSPACE for all.
 * @param quotaBytes 0 for none
 */
export function outrunsCompactions(
  { store, buffered }: Pick<OpenedStore, "store" | "buffered">,
  quotaBytes: number,
): boolean {
  if (!store.hasWaitingCompaction || quotaBytes === 0) return false;
  return buffered.stat().sizeInUseBytes + buffered.bufferedBytes > quotaBytes / 2;
}
