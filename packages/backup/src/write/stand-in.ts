import type { MemberId, Term } from "@kvorum/base";

/** What a member tells the others of its backup. */
export interface BackupStanding {
  readonly url: string;
  /** Whether it, or a member that has told it so, has seen the cluster's archive at `url`. */
  readonly hasArchive: boolean;
  /** As `Target.mountPoint`; "" while unknown. */
  readonly mountPoint: string;
  readonly isActive: boolean;
  /** The term in which it could upload for the leader; 0 if it can't. */
  readonly term: Term;
  /** Whether its cluster owns the archive, or has a timeline in one without an owner. */
  readonly isOwner: boolean;
  /** The timeline that it has proven to be its cluster's. */
  readonly timeline?: string | undefined;
  /** Undefined from 0.7.0, as are the next two. */
  readonly serving?: Serving | undefined;
  /** As `Fence.reason`. */
  readonly fence?: string | undefined;
  readonly claimRule?: ClaimRule | undefined;
}

/**
 * Whether a member serves clients, as far as its backup decides that. "yes" is final. "unchecked"
 * says that it serves until the cluster's first read of the owner record.
 */
export type Serving = "starting" | "yes" | "unchecked" | "fenced";

/**
 * When a cluster that began with restored data may claim the archive by itself. Once it has seen
 * the owner alive, it may be a drill, and an owner that falls silent may only be restarting.
 */
export type ClaimRule = "whenStill" | "whenReleased" | "never";

/** What the archiver needs of the cluster's other members. */
export interface BackupPeers {
  readonly ownId: MemberId;
  ids(): readonly MemberId[];
  /** Whether Raft messages pass, which shows that the member at that URL is of this cluster. */
  isConnected(id: MemberId): boolean;
  /** Undefined unless this member follows a leader. */
  followed(): { readonly leader: MemberId; readonly term: Term } | undefined;
  /** "none" for a member that makes no backup, and undefined if it is silent. Never rejects. */
  ask(id: MemberId): Promise<BackupStanding | "none" | undefined>;
}

export type PeerStanding = BackupStanding & { readonly id: MemberId };

/** The standings of the members that respond, and back up to the same URL. */
export async function askPeers(peers: BackupPeers, url: string): Promise<PeerStanding[]> {
  const asked = peers.ids().map(async (id) => {
    const standing = await peers.ask(id);
    return typeof standing === "object" && standing.url === url ? [{ ...standing, id }] : [];
  });
  return (await Promise.all(asked)).flat();
}

/**
 * Decides whether this follower uploads for a leader that makes no backup, such as etcd. The
 * follower with the lowest id begins, and goes on for the leader's term. Followers that can't reach
 * each other both upload, which the archive tolerates; when they meet again, the higher id stops.
 */
export class StandIn {
  readonly #peers: BackupPeers;
  /** A leader can't change its flags within its term, so it is asked once. */
  #leader: { readonly term: Term; readonly backsUp: boolean } | undefined;
  #chosenTerm: Term | undefined;

  constructor(peers: BackupPeers) {
    this.#peers = peers;
  }

  /** Undefined unless this member stands in. */
  get term(): Term | undefined {
    return this.#chosenTerm === this.#peers.followed()?.term ? this.#chosenTerm : undefined;
  }

  /** Decides again. Call it about once a second, and not while the last call runs. */
  async choose({ url, term }: BackupStanding): Promise<void> {
    const followed = this.#peers.followed();
    if (followed?.term !== term) {
      this.#chosenTerm = undefined;
      return;
    }
    if (this.#leader?.term !== term) {
      const standing = await this.#peers.ask(followed.leader);
      if (standing === undefined) return;
      this.#leader = { term, backsUp: standing !== "none" };
    }
    if (this.#leader.backsUp) return;
    const rivals = (await askPeers(this.#peers, url)).filter((peer) => peer.term === term);
    const yields = rivals.some(({ id, isActive }) => {
      const isLower = id < this.#peers.ownId;
      return this.#chosenTerm === term ? isActive && isLower : isActive || isLower;
    });
    this.#chosenTerm = yields ? undefined : term;
  }
}
