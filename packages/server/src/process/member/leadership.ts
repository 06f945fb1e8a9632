import type { MemberId, Term } from "@kvorum/base";
import type { SoftState } from "@kvorum/raft";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import type { LeaseAuthority } from "../../replication/lease/lease-authority.ts";
import type { MembershipParts } from "../../replication/membership/wire-membership.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";

export interface LeadershipOptions {
  readonly opened: OpenedStore;
  /** A new leader extends every lease by this much; see `leaseExtensionMsOf`. */
  readonly leaseExtensionMs: number;
  /** Getters, because all three are created after this object. */
  readonly consensus: () => Consensus;
  readonly membership: () => MembershipParts;
  readonly leases: () => LeaseAuthority;
}

/** Reacts to a change of the cluster's leader, and to this member becoming the leader. */
export class Leadership {
  readonly #options: LeadershipOptions;
  #leader: MemberId = 0n;
  /** Leaders seen since the start. */
  changes = 0;
  /** Is called within the Ready loop, whenever the member's role or its leader has changed. */
  onChange: (() => void) | undefined;

  constructor(options: LeadershipOptions) {
    this.#options = options;
  }

  /** Called when the Raft core's role or its leader has changed. */
  softStateChanged({ role, leader }: SoftState): void {
    const { opened, consensus, membership, leases } = this.#options;
    if (role !== "leader") opened.lessor.demote();
    if (leader !== this.#leader) {
      this.#leader = leader;
      membership().changes.retry();
      leases().leaderChanged();
      if (leader !== 0n) {
        this.changes++;
        consensus().reads.leaderChanged();
      }
    }
    consensus().wake();
    this.onChange?.();
  }

  /** Called when a term's first entry is applied. From then on its leader owns the leases. */
  termBegan(term: Term): void {
    const { opened, leaseExtensionMs, consensus, membership, leases } = this.#options;
    consensus().proposer.termBegan(term);
    leases().retryNow();
    if (!consensus().node.isLeader) return;
    opened.lessor.promote(leaseExtensionMs);
    membership().versions.check();
  }
}
