import type { MemberId } from "@kvorum/base";
import type { Message } from "@kvorum/raft";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";

/** The other members, as the rest of a member sees them. `PeerLink` implements it. */
export interface Peers {
  /** Never blocks; what can't be sent is dropped and reported to the core. */
  send(messages: readonly Message[]): void;
  /** Whether a member is being sent a snapshot, or just got one, and needs the entries after it. */
  needsLog(): boolean;
  /** False once a snapshot for that member has been taken, and while the next one is put off. */
  isSnapshotAhead(id: MemberId): boolean;
  /** Since when a member has been connected, on the clock's `nowMs`; undefined: it isn't. */
  connectedSinceMs(id: MemberId): number | undefined;
  /** Updates the set of peers: dials new members and disconnects removed ones. */
  membersChanged(members: readonly ClusterMember[]): void;
  /** Dials those of `members` that are not known yet. */
  connect(members: readonly Pick<ClusterMember, "id" | "peerUrls">[]): void;
  /** The version another member announces; undefined when it doesn't respond. */
  serverVersionOf(member: ClusterMember): Promise<string | undefined>;
  /**
   * Asks the leader to promote a learner. Resolves to the resulting member list, or to undefined if
   * there was no response or it could not be done.
   * @throws ApiError the reason for a refusal
   */
  promoteAtLeader(
    id: MemberId,
    token: string | undefined,
  ): Promise<readonly ClusterMember[] | undefined>;
  /** Ends every connection; nothing is sent or received from then on. */
  stop(): Promise<void>;
}
