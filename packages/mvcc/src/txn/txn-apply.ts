import {
  apiError,
  type etcdserverpb,
  type RawRangeResponse,
  type RawResponse,
  type RawTxnResponse,
} from "@kvorum/api";
import { keysReadBy, prefetchKeys } from "../read/prefetch.js";
import { rangeNow } from "../read/range.js";
import { readableRevision, type StoreState } from "../store-state.js";
import { holdAll } from "./txn-compare.js";
import { TxnLists } from "./txn-lists.js";
import { checkPut, type WriteTransaction } from "./write-transaction.js";

/** A transaction whose branches are chosen: `nested` belong to the txn requests, in order. */
interface ChosenTxn {
  readonly succeeded: boolean;
  readonly requests: readonly etcdserverpb.RequestOp[];
  readonly nested: readonly ChosenTxn[];
}

/** Chooses the branches of the whole tree by the state before any of its writes. */
export function chooseBranches(state: StoreState, request: etcdserverpb.TxnRequest): ChosenTxn {
  if (state.records.isCold) prefetchKeys(state, keysReadBy(state, request.compare, []));
  const succeeded = holdAll(state, request.compare);
  const requests = succeeded ? request.success : request.failure;
  const nested: ChosenTxn[] = [];
  for (const { request: operation } of requests) {
    if (operation?.$case === "requestTxn") nested.push(chooseBranches(state, operation.value));
  }
  return { succeeded, requests, nested };
}

/**
 * Runs every check that can refuse the transaction, on the chosen path, before its first write.
 * @throws ApiError futureRevision | compacted | leaseNotFound | keyNotFound
 */
export function checkTxn(state: StoreState, { requests, nested }: ChosenTxn): void {
  let nestedAt = 0;
  for (const { request } of requests) {
    switch (request?.$case) {
      case "requestRange":
        checkRangeRevision(state, request.value.revision);
        break;
      case "requestPut":
        checkPut(state, request.value);
        break;
      case "requestTxn":
        checkTxn(state, nested[nestedAt++]!);
        break;
      case undefined:
        throw apiError("keyNotFound");
    }
  }
}

/**
 * Whether a write counts as a transaction in the metrics. etcd counts compares and operations
 * separately, so one of each does not. A nested transaction counts as many operations.
 */
export function hasManyOperations(
  { compare }: etcdserverpb.TxnRequest,
  { requests, nested }: ChosenTxn,
): boolean {
  return nested.length > 0 || compare.length > 1 || requests.length > 1;
}

/**
 * Runs the chosen path after `checkTxn` has passed. Later operations see earlier ones. Ranges are
 * skipped if no client awaits the reply, as in etcd, or if `TxnLists` does not admit them.
 */
export function applyTxn(
  state: StoreState,
  chosen: ChosenTxn,
  transaction: WriteTransaction,
): RawTxnResponse {
  const lists = new TxnLists(state.txnListsBytesMax);
  const response = applyBranch(state, chosen, transaction, lists);
  return lists.isCut ? { ...response, isCut: true } : response;
}

function applyBranch(
  state: StoreState,
  { succeeded, requests, nested }: ChosenTxn,
  transaction: WriteTransaction,
  lists: TxnLists,
): RawTxnResponse {
  if (state.records.isCold && transaction.isAnswered) {
    prefetchKeys(state, keysReadBy(state, [], requests));
  }
  const responses: RawResponse[] = [];
  let nestedAt = 0;
  for (const { request } of requests) {
    switch (request?.$case) {
      case "requestRange":
        if (transaction.isAnswered && lists.admit(request.value)) {
          const response = rangeInTxn(state, request.value, transaction);
          lists.add(request.value, response);
          responses.push(response);
        }
        break;
      case "requestPut":
        responses.push(transaction.put(request.value));
        break;
      case "requestDeleteRange":
        responses.push(transaction.deleteRange(request.value));
        break;
      case "requestTxn":
        responses.push(applyBranch(state, nested[nestedAt++]!, transaction, lists));
        break;
    }
  }
  return { kind: "txn", revision: transaction.revision, succeeded, responses };
}

function rangeInTxn(
  state: StoreState,
  request: etcdserverpb.RangeRequest,
  transaction: WriteTransaction,
): RawRangeResponse {
  const headerRevision = transaction.revision;
  const at = readableRevision(state, request.revision, headerRevision);
  state.counters.ranges++;
  return rangeNow(state, request, { at, headerRevision }, transaction.budget);
}

/**
 * Unlike a plain range a negative revision is refused, unless the store was never compacted.
 * @throws ApiError futureRevision | compacted
 */
export function checkRangeRevision(
  state: Pick<StoreState, "currentRevision" | "compactRevision">,
  revision: number,
): void {
  if (revision === 0) return;
  if (revision > state.currentRevision) throw apiError("futureRevision");
  if (revision < state.compactRevision) throw apiError("compacted");
}
