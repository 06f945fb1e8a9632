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

/**
 * Whether each transaction on the chosen path has succeeded, in the order of a depth-first walk. It
 * refers to no request, since the nested ones of a long entry are decoded only while they are used.
 */
type Outcomes = readonly boolean[];

/** Chooses the branches of the whole tree by the state before any of its writes. */
export function chooseBranches(
  state: StoreState,
  request: etcdserverpb.TxnRequest,
  outcomes: boolean[] = [],
): Outcomes {
  if (state.records.isCold) prefetchKeys(state, keysReadBy(state, request.compare, []));
  const succeeded = holdAll(state, request.compare);
  outcomes.push(succeeded);
  for (const { request: operation } of succeeded ? request.success : request.failure) {
    if (operation?.$case === "requestTxn") chooseBranches(state, operation.value, outcomes);
  }
  return outcomes;
}

/**
 * Runs every check that can refuse the transaction, on the chosen path, before its first write.
 * @param path iterates over the `Outcomes`
 * @throws ApiError futureRevision | compacted | leaseNotFound | keyNotFound
 */
export function checkTxn(
  state: StoreState,
  { success, failure }: etcdserverpb.TxnRequest,
  path: Iterator<boolean, undefined>,
): void {
  for (const { request } of path.next().value ? success : failure) {
    switch (request?.$case) {
      case "requestRange":
        checkRangeRevision(state, request.value.revision);
        break;
      case "requestPut":
        checkPut(state, request.value);
        break;
      case "requestTxn":
        checkTxn(state, request.value, path);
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
  { compare, success, failure }: etcdserverpb.TxnRequest,
  outcomes: Outcomes,
): boolean {
  return outcomes.length > 1 || compare.length > 1 || (outcomes[0] ? success : failure).length > 1;
}

/**
 * Runs the chosen path after `checkTxn` has passed. Later operations see earlier ones. Ranges are
 * skipped if no client awaits the reply, as in etcd, or if `TxnLists` does not admit them.
 */
export function applyTxn(
  state: StoreState,
  request: etcdserverpb.TxnRequest,
  path: Iterator<boolean, undefined>,
  transaction: WriteTransaction,
): RawTxnResponse {
  const lists = new TxnLists(state.txnListsBytesMax);
  const response = applyBranch(state, request, path, transaction, lists);
  return lists.isCut ? { ...response, isCut: true } : response;
}

function applyBranch(
  state: StoreState,
  { success, failure }: etcdserverpb.TxnRequest,
  path: Iterator<boolean, undefined>,
  transaction: WriteTransaction,
  lists: TxnLists,
): RawTxnResponse {
  const succeeded = path.next().value!;
  const requests = succeeded ? success : failure;
  if (state.records.isCold && transaction.isAnswered) {
    prefetchKeys(state, keysReadBy(state, [], requests));
  }
  const responses: RawResponse[] = [];
  for (const { request } of requests) {
    switch (request?.$case) {
      case "requestRange":
        if (transaction.isAnswered && lists.admit(request.value)) {
          const response = rangeInTxn(state, request.value, transaction);
          lists.add(response);
          responses.push(response);
        }
        break;
      case "requestPut":
        responses.push(lists.addWrite(transaction.put(request.value)));
        break;
      case "requestDeleteRange":
        responses.push(lists.addWrite(transaction.deleteRange(request.value)));
        break;
      case "requestTxn":
        responses.push(applyBranch(state, request.value, path, transaction, lists));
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
