import type { etcdserverpb } from "@kvorum/api";
import { utf8 } from "@kvorum/base";
import { v2Limits } from "./limits.js";
import { deletionOf, putOf, rangeOf, WAITING } from "./records.js";
import type { Replica } from "./replica.js";

/**
 * Of members that make changes without a pause, the one nearest to the leader would always come first.
 * So one that comes too late again and again puts the key `WAITING`, and deletes it with its change.
 * The others see it with theirs, and wait a moment for one that is not their own.
 */
export class Fairness {
  readonly #replica: Pick<Replica, "reachedWithin">;
  /** Of that key when it was last seen: one that was left behind makes nobody wait twice. */
  #seenRevision = 0;
  /** The index that is left to another member. */
  #leftIndex = 0;

  constructor(replica: Pick<Replica, "reachedWithin">) {
    this.#replica = replica;
  }

  /** Before a change. */
  async giveWay(): Promise<void> {
    const index = this.#leftIndex;
    this.#leftIndex = 0;
    if (index > 0) await this.#replica.reachedWithin(index, v2Limits.giveWayMs);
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

  /** Such a transaction has made the change with this index. */
  made(index: number, responses: readonly etcdserverpb.ResponseOp[]): void {
    const last = responses.at(-1)?.response;
    const revision = last?.$case === "responseRange" ? last.value.kvs[0]?.modRevision : undefined;
    if (revision === undefined || revision === this.#seenRevision) return;
    this.#seenRevision = revision;
    this.#leftIndex = index + 1;
  }
}
