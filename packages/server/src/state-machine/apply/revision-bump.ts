// The entry with which --force-new-cluster raises the revision and compacts.
//
// It is a compaction at minus the bump, without a proposal id, which no client can propose. As an
// entry it is replayed like any other: after a crash, by a volatile engine, and in a repair.
//
// etcd and Kvorum 0.4.0 would refuse it as compacted, and go on with other revisions. So it never
// leaves its member unapplied: peers get a snapshot instead, and a conversion to etcd is refused.
import { type DecodedProposal, raftinternalpb } from "@kvorum/api";

const { InternalRaftRequest } = raftinternalpb;

export function encodeRevisionBump(bump: number): Uint8Array {
  const request = InternalRaftRequest.fromPartial({ header: {}, compaction: { revision: -bump } });
  return InternalRaftRequest.encode(request).finish();
}

/** How far the entry raises the revision; 0 for every other entry. */
export function revisionBumpOf({ idHigh, idLow, other }: DecodedProposal): number {
  return idHigh === 0 && idLow === 0 ? Math.max(0, -(other?.compaction?.revision ?? 0)) : 0;
}
