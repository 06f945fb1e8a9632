import { type MemberId, utf8 } from "@kvorum/base";
import { type ConfChange, ConfChangeType } from "@kvorum/raft";

/** The change that makes a learner a voter, as etcd writes it. */
export function promotionOf(id: MemberId): Omit<ConfChange, "id"> {
  const context = utf8(`{"id":${id},"peerURLs":null,"isPromote":true}`);
  return { type: ConfChangeType.AddNode, nodeId: id, context };
}
