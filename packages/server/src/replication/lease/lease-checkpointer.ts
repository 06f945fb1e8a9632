import { ApiError, etcdserverpb, ProposalField } from "@kvorum/api";
import type { Clock, Timer } from "@kvorum/base";
import { serverLimits } from "../../shared/limits.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { Proposer } from "../consensus/proposals/proposer.ts";

/**
 * Feature LeaseCheckpoint: the leader records the remaining TTL of long leases in the Raft log, so
 * that they don't start over under a new leader. The lessor knows which leases are due; if a
 * proposal fails, its leases are checkpointed again one interval later.
 */
export class LeaseCheckpointer {
  readonly #opened: OpenedStore;
  readonly #proposer: Proposer;
  readonly #timer: Timer;
  /** One proposal at a time. */
  #isProposed = false;

  constructor(options: {
    readonly opened: OpenedStore;
    readonly proposer: Proposer;
    readonly clock: Clock;
  }) {
    this.#opened = options.opened;
    this.#proposer = options.proposer;
    this.#timer = options.clock.every(serverLimits.leaseExpiryCheckMs, () => this.#check());
  }

  stop(): void {
    this.#timer.clear();
  }

  #check(): void {
    if (this.#isProposed) return;
    const due = this.#opened.lessor.dueCheckpoints();
    if (due.length === 0) return;
    const checkpoints = due.map(({ id, remainingSeconds }) => ({
      ID: id,
      remainingTTL: remainingSeconds,
    }));
    const request = etcdserverpb.LeaseCheckpointRequest.encode({ checkpoints }).finish();
    this.#isProposed = true;
    const failed = () => {
      this.#isProposed = false;
    };
    const applied = () => {
      this.#isProposed = false;
      // More than fit into one proposal may be due.
      this.#check();
    };
    try {
      const owner = { applied, failed, endsWithTerm: true };
      this.#proposer.propose(ProposalField.leaseCheckpoint, request, owner);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      // Overloaded or stopping.
      failed();
    }
  }
}
