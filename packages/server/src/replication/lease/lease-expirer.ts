import { ApiError, etcdserverpb, ProposalField } from "@kvorum/api";
import type { Clock, LeaseId, LogIndex, Term, Timer } from "@kvorum/base";
import type { RawNode } from "@kvorum/raft";
import { serverLimits } from "../../shared/limits.ts";
import type { AppliedResponse } from "../../state-machine/apply/applied-response.ts";
import type { ProposalOwner } from "../../state-machine/apply/pending-proposals.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { Proposer } from "../consensus/proposals/proposer.ts";

type Node = Pick<RawNode, "isLeader" | "term" | "lastIndex" | "appliedIndex">;

/** How the revocation of an expired lease ended. */
export interface LeaseExpiry {
  readonly id: LeaseId;
  readonly outcome: AppliedResponse | ApiError;
}

/**
 * Revokes expired leases: the leader checks every 500 ms and proposes a revocation for each, up to
 * `leaseRevokesPendingMax` at a time, and fewer if they have many keys. One that fails (no quorum,
 * say) is found expired again and retried, but only once the Raft log is applied that far: it may
 * be in the log, and its repetition would then revoke a lease that was granted again with the same
 * id.
 */
export class LeaseExpirer {
  readonly #opened: OpenedStore;
  readonly #proposer: Proposer;
  readonly #node: Node;
  readonly #timer: Timer;
  readonly #onExpiry: ((expiry: LeaseExpiry) => void) | undefined;
  readonly #revoking = new Set<LeaseId>();
  /** How many keys the leases in `#revoking` had when their revocation was proposed. */
  #revokingKeys = 0;
  /** The end of the log when a revocation last failed. */
  #failedAt: { readonly term: Term; readonly index: LogIndex } | undefined;
  /** Revocations that were applied, for the metrics. */
  expired = 0;

  constructor(options: {
    readonly opened: OpenedStore;
    readonly proposer: Proposer;
    readonly clock: Clock;
    readonly node: Node;
    readonly onExpiry?: (expiry: LeaseExpiry) => void;
  }) {
    this.#onExpiry = options.onExpiry;
    this.#opened = options.opened;
    this.#proposer = options.proposer;
    this.#node = options.node;
    this.#timer = options.clock.every(serverLimits.leaseExpiryCheckMs, () => {
      // Read the clock even when there is nothing to expire, or the gap would count as a pause.
      this.#opened.leaseTime.nowMs();
      this.#check();
    });
  }

  stop(): void {
    this.#timer.clear();
  }

  #check(): void {
    const { isLeader, term, appliedIndex } = this.#node;
    if (!isLeader || (this.#failedAt?.term === term && appliedIndex < this.#failedAt.index)) return;
    // The lessor won't return these again for some seconds, so take only as many as can start now.
    for (let free = serverLimits.leaseRevokesPendingMax - this.#revoking.size; free > 0; free--) {
      if (this.#revokingKeys >= serverLimits.leaseRevokeKeysPendingMax) return;
      const [id] = this.#opened.lessor.expired(1);
      if (id === undefined) return;
      if (!this.#revoking.has(id)) this.#revoke(id);
    }
  }

  #revoke(id: LeaseId): void {
    const keys = this.#opened.lessor.keyCountOf(id);
    this.#revoking.add(id);
    this.#revokingKeys += keys;
    const request = etcdserverpb.LeaseRevokeRequest.encode({ ID: id }).finish();
    const done = () => {
      this.#revoking.delete(id);
      this.#revokingKeys -= keys;
    };
    const node = this.#node;
    try {
      const owner: ProposalOwner = {
        // The next leader gives every lease its full time again.
        get isWithdrawn() {
          return !node.isLeader;
        },
        applied: (outcome) => {
          this.#onExpiry?.({ id, outcome });
          this.expired++;
          done();
          // A slot is free: a burst of expiries is worked off without waiting for the next check.
          this.#check();
        },
        failed: (outcome) => {
          this.#onExpiry?.({ id, outcome });
          done();
          this.#failedAt = { term: node.term, index: node.lastIndex };
        },
        endsWithTerm: true,
      };
      const root = this.#opened.auth.rootInfo();
      this.#proposer.propose(ProposalField.leaseRevoke, request, owner, root);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // The node is stopping or overloaded; the lease stays expired and a later look retries.
      done();
    }
  }
}
