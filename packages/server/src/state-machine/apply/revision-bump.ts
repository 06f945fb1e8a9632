import type { DecodedProposal } from "@kvorum/api";

/**
 * How far an entry of Kvorum 0.5.0's --force-new-cluster raises the revision; 0 for every other
 * entry. It is a compaction at minus the bump, without a proposal id, which no client can propose.
 */
export function revisionBumpOf({ idHigh, idLow, other }: DecodedProposal): number {
  return idHigh === 0 && idLow === 0 ? Math.max(0, -(other?.compaction?.revision ?? 0)) : 0;
}
