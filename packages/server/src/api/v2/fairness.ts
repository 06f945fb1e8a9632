import type { etcdserverpb } from "@kvorum/api";
import { utf8 } from "@kvorum/base";
import { v2Limits } from "./limits.ts";
import { deletionOf, putOf, rangeOf, WAITING } from "./records.ts";
import type { Replica } from "./replica.ts";

/**
 * When several members write continuously, the one nearest the leader would always win. So a member
 * that keeps losing puts the key `WAITING`, and deletes it when its change succeeds. The others
 * read that key with each of their changes. If it is set, they wait for another member's change.
 * That can take it two attempts, since it may compute the first before it has seen their last
 * change. So the wait is bounded by a multiple of the time that their own change took.
 */
export class Fairness {
  readonly #replica: Pick<Replica, "reachedWithin">;
  /** Last seen revision of `WAITING`, so that an abandoned key makes nobody wait twice. */
  #seenRevision = 0;
  /** The index that is left to another member. */
  #leftIndex = 0;
  /** How long that index is left to it at most. */
  #leftMs = 0;

  constructor(replica: Pick<Replica, "reachedWithin">) {
    this.#replica = replica;
  }

  /** Before a change. */
  async yieldTurn(): Promise<void> {
    const index = this.#leftIndex;
    this.#leftIndex = 0;
    if (index > 0) await this.#replica.reachedWithin(index, this.#leftMs);
  }

  /** The transaction of a change, with one more operation at the end. @param attempt from 1 */
  added(txn: etcdserverpb.TxnRequest, attempt: number): etcdserverpb.TxnRequest {
    const { compare, success, failure } = txn;
    if (attempt <= v2Limits.quietAttempts) {
      return { compare, success: [...success, rangeOf({ key: utf8(WAITING) })], failure };
    }
    return {
      compare,
      success: [...success, deletionOf(WAITING)],
      failure: [...failure, putOf(WAITING, "")],
    };
  }

  /** Called when a transaction from `added` has committed a change. */
  made({ index, tookMs }: MadeChange, responses: readonly etcdserverpb.ResponseOp[]): void {
    const last = responses.at(-1)?.response;
    const revision = last?.$case === "responseRange" ? last.value.kvs[0]?.modRevision : undefined;
    if (revision === undefined || revision === this.#seenRevision) return;
    this.#seenRevision = revision;
    this.#leftIndex = index + 1;
    const { yieldChanges, yieldMinMs, yieldMaxMs } = v2Limits;
    this.#leftMs = Math.min(Math.max(yieldChanges * tookMs, yieldMinMs), yieldMaxMs);
  }
}

interface MadeChange {
  readonly index: number;
  /** From sending the transaction that succeeded until its response. */
  readonly tookMs: number;
}
