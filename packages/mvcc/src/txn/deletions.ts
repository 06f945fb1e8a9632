import type { etcdserverpb, RawDeleteRangeResponse } from "@kvorum/api";
import { bytesToLatin1, type MainRevision } from "@kvorum/base";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import { limits } from "../limits.ts";
import { LIST_TAG } from "../record/wire-records.ts";
import { type StoreState, toKeyRange } from "../store-state.ts";
import type { Revision } from "../types.ts";
import { PreviousRecords } from "./previous-records.ts";
import type { SteppedWrite } from "./sliced-write.ts";
import type { WriteTransaction } from "./write-transaction.ts";

/** A DeleteRange request in progress, alone or within a transaction. */
export class RangeDeletion implements SteppedWrite<RawDeleteRangeResponse> {
  readonly #transaction: WriteTransaction;
  readonly #request: etcdserverpb.DeleteRangeRequest;
  readonly #changesBefore: number;
  /** Undefined unless a client waits for the old values. */
  readonly #previous: PreviousRecords | undefined;
  /** What the steps so far have left of the range. */
  #remainder: KeyRange | undefined;

  constructor(
    state: StoreState,
    transaction: WriteTransaction,
    request: etcdserverpb.DeleteRangeRequest,
  ) {
    state.counters.deletes++;
    this.#transaction = transaction;
    this.#request = request;
    this.#changesBefore = transaction.changes;
    if (request.prevKv && transaction.isAwaited) {
      this.#previous = new PreviousRecords(state, transaction.budget, LIST_TAG.prevKvs);
    }
  }

  step(units: number): boolean {
    const { key, rangeEnd } = this.#request;
    const replaced: Revision[] | undefined = this.#previous && [];
    if (rangeEnd.length === 0) this.#transaction.delete(bytesToLatin1(key), replaced);
    else {
      const range = this.#remainder ?? toKeyRange(key, rangeEnd);
      const next = this.#transaction.deleteSome(range, units / limits.rangeFetchUnits, replaced);
      this.#remainder = next === undefined ? undefined : { start: next, end: range.end };
    }
    this.#previous?.add(replaced!);
    return this.#remainder === undefined;
  }

  response(): RawDeleteRangeResponse {
    const { revision, changes } = this.#transaction;
    const deleted = changes - this.#changesBefore;
    const prevKvs = this.#previous?.prevKvs ?? [];
    const unread = this.#previous?.unread;
    const response = { kind: "deleteRange", revision, deleted, prevKvs } as const;
    return unread === undefined ? response : { ...response, unread };
  }
}

/** The deletion of a revoked lease's keys in progress. Its response is the header's revision. */
export class KeysDeletion implements SteppedWrite<MainRevision> {
  readonly #state: StoreState;
  readonly #transaction: WriteTransaction;
  readonly #keys: Iterator<string, unknown>;

  constructor(state: StoreState, transaction: WriteTransaction, keys: Iterable<string>) {
    this.#state = state;
    this.#transaction = transaction;
    this.#keys = keys[Symbol.iterator]();
  }

  step(units: number): boolean {
    for (let left = units; left > 0; left -= limits.rangeFetchUnits) {
      const next = this.#keys.next();
      if (next.done) return true;
      if (this.#transaction.delete(next.value)) this.#state.counters.deletes++;
    }
    return false;
  }

  response(): MainRevision {
    return this.#transaction.revision;
  }
}
