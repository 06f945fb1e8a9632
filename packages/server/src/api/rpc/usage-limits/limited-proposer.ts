// Step 4 of the write path, with --limits-file: refuses a write that exceeds a prefix's limit.
import {
  ApiError,
  decodePutRequest,
  decodeTxnRequest,
  type etcdserverpb,
  ProposalField,
} from "@kvorum/api";
import type { Proposer } from "../../../replication/consensus/proposals/proposer.ts";
import type { ReadIndexQueue } from "../../../replication/consensus/read-index.ts";
import type { ProposalOwner } from "../../../state-machine/apply/pending-proposals.ts";
import { type AuthInfo, NOBODY } from "../../../state-machine/auth/auth-info.ts";
import type { RequestRefusals } from "../../../state-machine/auth/request-refusals.ts";
import { type PrefixLimits, refusalOf } from "./prefix-limits.ts";
import type { Write } from "./write-growth.ts";

/** A put or a transaction, with the arguments of `Proposer.propose`. */
export interface LimitedProposal {
  readonly field: ProposalField;
  readonly message: Uint8Array;
  /** It must call `release`, if that is set, when the write is applied or has failed. */
  readonly owner: ProposalOwner & { release: (() => void) | undefined };
  readonly who: AuthInfo | undefined;
}

export interface LimitedProposerOptions {
  readonly limits: PrefixLimits;
  readonly proposer: Pick<Proposer, "propose">;
  readonly reads: Pick<ReadIndexQueue, "wait">;
  readonly refusals: Pick<RequestRefusals, "put" | "txn">;
}

/** Proposes the writes that fit the limits of their prefixes, and fails the others. */
export class LimitedProposer {
  readonly #options: LimitedProposerOptions;

  constructor(options: LimitedProposerOptions) {
    this.#options = options;
  }

  /** @param txn the message, if it is decoded already @throws as `Proposer.propose` */
  propose(proposal: LimitedProposal, txn: etcdserverpb.TxnRequest | undefined): void {
    const { limits } = this.#options;
    if (limits.isEmpty) {
      this.#propose(proposal);
      return;
    }
    const write = txn ?? decoded(proposal);
    const release = limits.reserveRoughly(write, proposal.message.length);
    if (release === undefined) this.#admit(proposal, write, { isCaughtUp: false });
    else this.#propose(proposal, release);
  }

  #admit(proposal: LimitedProposal, write: Write, { isCaughtUp }: { isCaughtUp: boolean }): void {
    const { limits } = this.#options;
    const verdict = limits.judge(write);
    // A write without permission is refused when it is applied. It must not take others' space
    // meanwhile, nor learn a prefix's use.
    const isExempt = verdict.kind === "unlimited" || !this.#isPermitted(write, proposal.who);
    if (isExempt) this.#propose(proposal);
    else if (verdict.kind === "fits") this.#propose(proposal, limits.reserve(verdict));
    else if (verdict.kind === "uncounted") this.#retryAfter(proposal, verdict.scan);
    else if (isCaughtUp) proposal.owner.failed(refusalOf(verdict));
    else this.#retryAfter(proposal, undefined);
  }

  /**
   * The member catches up before it refuses, since the client may just have deleted keys through
   * another member. The request waits in its encoded form, which takes less memory.
   */
  #retryAfter(proposal: LimitedProposal, scan: Promise<void> | undefined): void {
    const failed = (error: ApiError) => proposal.owner.failed(error);
    const ready = (): void => {
      try {
        this.#admit(proposal, decoded(proposal), { isCaughtUp: scan === undefined });
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        failed(error);
      }
    };
    if (scan === undefined) this.#options.reads.wait({ ready, failed });
    else void scan.then(ready);
  }

  #propose({ field, message, owner, who }: LimitedProposal, release?: () => void): void {
    try {
      this.#options.proposer.propose(field, message, owner, who);
    } catch (error) {
      release?.();
      throw error;
    }
    owner.release = release;
  }

  #isPermitted(write: Write, who = NOBODY): boolean {
    const { refusals } = this.#options;
    return ("key" in write ? refusals.put(who, write) : refusals.txn(who, write)) === undefined;
  }
}

function decoded({ field, message }: LimitedProposal): Write {
  return field === ProposalField.put ? decodePutRequest(message) : decodeTxnRequest(message);
}
