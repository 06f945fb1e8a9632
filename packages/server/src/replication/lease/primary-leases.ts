import { ApiError, etcdserverpb, ProposalField } from "@kvorum/api";
import { type Clock, forEachInSlices, type LeaseId } from "@kvorum/base";
import type { RenewCallback } from "@kvorum/mvcc";
import { type Waiter, WorkQueue } from "../../shared/admission/work-queue.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { Consensus } from "../consensus/consensus.ts";
import type { PeerTimeToLiveResponse } from "../peer/peer-host.ts";

const { LeaseCheckpointRequest } = etcdserverpb;

const ANOTHER_MEMBER: Waiter = { peer: {}, cancelled: false };

export interface PrimaryLeasesOptions {
  readonly opened: OpenedStore;
  readonly clock: Clock;
  readonly consensus: Pick<Consensus, "node" | "proposer" | "reads">;
}

/** This member's leases while it is their primary, that is, the leader. */
export class PrimaryLeases {
  readonly #options: PrimaryLeasesOptions;
  readonly #workQueue: WorkQueue;
  /** The count of process pauses when this member was last confirmed as leader. */
  #pausesOutlived = 0;

  constructor(options: PrimaryLeasesOptions) {
    this.#options = options;
    this.#workQueue = new WorkQueue("lease_lists", options.clock);
  }

  /** Gives a lease its full time again. */
  renew(id: LeaseId, done: RenewCallback): void {
    const isPrimary = this.#isPrimary({ catchesUp: this.#isUnknown(id) });
    if (isPrimary === true) this.#renew(id, done);
    else if (isPrimary === false) done("notPrimaryLessor");
    else void isPrimary.then((is) => (is ? this.#renew(id, done) : done("notPrimaryLessor")));
  }

  /**
   * A lease's remaining TTL, reflecting every change that any member has acknowledged. Listing keys
   * is long work and takes turns; a caller that has gone by then gets none.
   */
  async timeToLive(
    id: LeaseId,
    withKeys: boolean,
    caller = ANOTHER_MEMBER,
  ): Promise<PeerTimeToLiveResponse> {
    const catchesUp = this.#isBehind() || this.#isUnknown(id);
    if (!(await this.#isPrimary({ catchesUp }))) return { kind: "not-primary" };
    const { opened, clock } = this.#options;
    const respond = (): PeerTimeToLiveResponse | Promise<PeerTimeToLiveResponse> => {
      const { lessor, store } = opened;
      const writeEnded = withKeys ? store.writeEnded() : undefined;
      if (writeEnded !== undefined) return writeEnded.then(respond);
      if (!lessor.isPrimary) return { kind: "not-primary" };
      const found = lessor.timeToLive(id);
      if (found === undefined) return { kind: "not-found" };
      const keyChunks: Uint8Array[] = [];
      if (!withKeys || caller.cancelled) return { kind: "found", ...found, keyChunks };
      const listed = forEachInSlices(clock, lessor.keyChunksOf(id), (one) => keyChunks.push(one));
      return listed.then(() => ({ kind: "found", ...found, keyChunks }));
    };
    // The turns would never respond to a cancelled caller, which holds a place of its connection.
    const waiter = { peer: caller.peer, cancelled: false };
    return withKeys ? this.#workQueue.run(waiter, respond) : respond();
  }

  /**
   * Renews a follower's batch. A leader that is new, or has paused, first asks a quorum, once for
   * all: the follower would otherwise send each renewal again by itself.
   * @returns as `renewAtOnce`, for each lease
   */
  async renewBatch(ids: readonly LeaseId[]): Promise<number[]> {
    const { opened, consensus } = this.#options;
    const isSure = opened.lessor.isPrimary && opened.leaseTime.pauses === this.#pausesOutlived;
    if (!isSure && consensus.node.isLeader) await this.#isConfirmed();
    return ids.map((id) => this.renewAtOnce(id));
  }

  /** Renews only if that needs no waiting. @returns the TTL in seconds; 0 if not renewed */
  renewAtOnce(id: LeaseId): number {
    const { lessor, leaseTime } = this.#options.opened;
    if (leaseTime.pauses !== this.#pausesOutlived || lessor.hasCheckpoint(id)) return 0;
    let ttlSeconds = 0;
    lessor.renew(id, (outcome) => {
      if (typeof outcome === "number") ttlSeconds = outcome;
    });
    return ttlSeconds;
  }

  /**
   * "Not found" is final for a client, so a quorum is asked first: the grant may not be applied
   * here yet, or may come from a leader that this member has not heard of.
   */
  #isUnknown(id: LeaseId): boolean {
    return this.#options.opened.lessor.timeToLive(id) === undefined;
  }

  /** If true, a follower may have applied and acknowledged a change that is not applied here. */
  #isBehind(): boolean {
    const { node } = this.#options.consensus;
    return node.appliedIndex < node.committedIndex;
  }

  /**
   * Whether this member may speak for the leases. After a process pause it asks a quorum first:
   * unknown to it, another member may have become leader and ended some leases.
   * Source: etcd ensureLeadership and waitAppliedIndex.
   * @param catchesUp wait until all committed entries are applied
   */
  #isPrimary({ catchesUp }: { readonly catchesUp: boolean }): boolean | Promise<boolean> {
    const { lessor, leaseTime } = this.#options.opened;
    if (!lessor.isPrimary) return false;
    return (leaseTime.pauses === this.#pausesOutlived && !catchesUp) || this.#isConfirmed();
  }

  /**
   * Whether this member leads, once a quorum has responded and all that it committed is applied.
   */
  #isConfirmed(): Promise<boolean> {
    const { opened, consensus } = this.#options;
    const { node } = consensus;
    const { pauses } = opened.leaseTime;
    return new Promise((resolve) => {
      consensus.reads.wait({
        ready: () => {
          if (node.isLeader) this.#pausesOutlived = pauses;
          resolve(node.isLeader);
        },
        failed: () => resolve(false),
      });
    });
  }

  /**
   * First clears the lease's checkpoint through the log, so that the next leader doesn't use it. If
   * that fails, the caller must retry as if this member were not the primary.
   */
  #renew(id: LeaseId, done: RenewCallback): void {
    const { opened, consensus } = this.#options;
    const { lessor } = opened;
    if (!lessor.isPrimary || !lessor.hasCheckpoint(id)) {
      lessor.renew(id, done);
      return;
    }
    const checkpoints = [{ ID: id, remainingTTL: 0 }];
    const request = LeaseCheckpointRequest.encode({ checkpoints }).finish();
    try {
      consensus.proposer.propose(ProposalField.leaseCheckpoint, request, {
        applied: () => opened.lessor.renew(id, done),
        failed: () => done("notPrimaryLessor"),
        endsWithTerm: true,
      });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // Overloaded or stopping.
      done("notPrimaryLessor");
    }
  }
}
