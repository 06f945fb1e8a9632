import { apiError, type etcdserverpb, type RawResponse, type RawTxnResponse } from "@kvorum/api";
import { limits } from "../limits.ts";
import { keysReadBy, prefetchKeys } from "../read/prefetch.ts";
import { type RangeAt, RangeRead, rangeNow } from "../read/range.ts";
import { readableRevision, type StoreState } from "../store-state.ts";
import { RangeDeletion } from "./deletions.ts";
import type { SteppedWrite } from "./sliced-write.ts";
import { Compares } from "./txn-compare.ts";
import { TxnLists } from "./txn-lists.ts";
import { checkPut, type WriteTransaction } from "./write-transaction.ts";

/**
 * Whether each transaction on the chosen path has succeeded, in the order of a depth-first walk. It
 * refers to no request, since the nested ones of a long entry are decoded only while they are used.
 */
type Outcomes = readonly boolean[];

/** The chosen branch of one transaction, while its operations are walked. */
interface Branch {
  /** The branch that this transaction is nested in. */
  readonly outer: Branch | undefined;
  readonly succeeded: boolean;
  readonly operations: readonly etcdserverpb.RequestOp[];
  /** How many operations were begun. */
  begun: number;
  readonly responses: RawResponse[];
}

/**
 * A write transaction in progress. It walks the tree twice: first it chooses all branches by the
 * state before any of its writes, and after `checkTxn` it runs the chosen operations. Later
 * operations see earlier ones. Ranges are skipped if no client awaits the response, as in etcd, or
 * if `TxnLists` does not admit them.
 *
 * A step throws what `checkTxn` throws. The request is borrowed until the last step.
 */
export class TxnApply implements SteppedWrite<RawTxnResponse> {
  readonly #state: StoreState;
  readonly #transaction: WriteTransaction;
  readonly #request: etcdserverpb.TxnRequest;
  readonly #outcomes: boolean[] = [];
  readonly #lists: TxnLists;
  #unitsLeft = 0;
  /** The innermost branch that the walk is in. */
  #branch: Branch | undefined;
  /** In the first walk: the compares of the transaction whose branch is chosen next. */
  #compares: Compares | undefined;
  /** How many transactions the second walk has entered; 0 during the first. */
  #entered = 0;
  /** In the second walk: the range or deletion that has begun. */
  #operation: RangeRead | RangeDeletion | undefined;
  #response: RawTxnResponse | undefined;

  constructor(state: StoreState, transaction: WriteTransaction, request: etcdserverpb.TxnRequest) {
    this.#state = state;
    this.#transaction = transaction;
    this.#request = request;
    this.#lists = new TxnLists(state.txnListsBytesMax);
    this.#beginCompares(request);
  }

  step(units: number): boolean {
    this.#unitsLeft = units;
    if (this.#entered === 0) {
      if (!this.#chooseBranches()) return false;
      checkTxn(this.#state, this.#request, this.#outcomes.values());
      if (hasManyOperations(this.#request, this.#outcomes)) this.#state.counters.txns++;
      this.#enter(this.#request);
    }
    while (this.#response === undefined && this.#unitsLeft > 0) {
      if (this.#operation === undefined) this.#beginOperation(this.#branch!);
      else this.#stepOperation(this.#operation, units);
    }
    return this.#response !== undefined;
  }

  response(): RawTxnResponse {
    return this.#lists.isCut ? { ...this.#response!, isCut: true } : this.#response!;
  }

  #beginCompares(request: etcdserverpb.TxnRequest): void {
    const state = this.#state;
    if (state.records.isCold) prefetchKeys(state, keysReadBy(state, request.compare, []));
    this.#compares = new Compares(state, request);
  }

  /** @returns whether all are chosen */
  #chooseBranches(): boolean {
    while (this.#unitsLeft > 0) {
      const [compares, branch] = [this.#compares, this.#branch];
      if (compares !== undefined) {
        this.#unitsLeft -= compares.step(this.#unitsLeft);
        if (!compares.isDone) return false;
        this.#outcomes.push(compares.succeeded);
        this.#branch = branchOf(compares.request, compares.succeeded, branch);
        this.#compares = undefined;
      } else if (branch === undefined) return true;
      else if (branch.begun === branch.operations.length) this.#branch = branch.outer;
      else {
        const { request } = branch.operations[branch.begun++]!;
        if (request?.$case !== "requestTxn") continue;
        this.#unitsLeft -= limits.rangeFetchUnits;
        this.#beginCompares(request.value);
      }
    }
    return false;
  }

  #enter(request: etcdserverpb.TxnRequest): void {
    const state = this.#state;
    this.#branch = branchOf(request, this.#outcomes[this.#entered++]!, this.#branch);
    if (state.records.isCold && this.#transaction.isAwaited) {
      prefetchKeys(state, keysReadBy(state, [], this.#branch.operations));
    }
  }

  #leave({ outer, succeeded, responses }: Branch): void {
    const { revision } = this.#transaction;
    const response = { kind: "txn", revision, succeeded, responses } as const;
    if (outer === undefined) this.#response = response;
    else outer.responses.push(response);
    this.#branch = outer;
  }

  #beginOperation(branch: Branch): void {
    if (branch.begun === branch.operations.length) {
      this.#leave(branch);
      return;
    }
    const { request } = branch.operations[branch.begun++]!;
    const transaction = this.#transaction;
    this.#unitsLeft -= limits.rangeFetchUnits;
    switch (request?.$case) {
      case "requestRange":
        if (transaction.isAwaited && this.#lists.admit(request.value)) this.#range(request.value);
        break;
      case "requestPut":
        this.#add(transaction.put(request.value));
        break;
      case "requestDeleteRange": {
        const deletion = new RangeDeletion(this.#state, transaction, request.value);
        if (request.value.rangeEnd.length > 0) this.#operation = deletion;
        else if (deletion.step(limits.rangeFetchUnits)) this.#add(deletion.response());
        break;
      }
      case "requestTxn":
        this.#enter(request.value);
        break;
    }
  }

  #range(request: etcdserverpb.RangeRequest): void {
    const state = this.#state;
    const { revision: headerRevision, budget } = this.#transaction;
    const at = readableRevision(state, request.revision, headerRevision);
    const when: RangeAt = { at, headerRevision };
    state.counters.ranges++;
    if (request.rangeEnd.length === 0) this.#add(rangeNow(state, request, when, budget));
    else this.#operation = new RangeRead(state, request, when, { budget });
  }

  /** A walk over a range counts as a whole step. */
  #stepOperation(operation: RangeRead | RangeDeletion, units: number): void {
    this.#unitsLeft = 0;
    if (!operation.step(units)) return;
    this.#operation = undefined;
    this.#add(operation.response());
  }

  #add(response: Exclude<RawResponse, RawTxnResponse>): void {
    const { responses } = this.#branch!;
    if (response.kind === "range") {
      this.#lists.add(response);
      responses.push(response);
    } else responses.push(this.#lists.addWrite(response));
  }
}

function branchOf(
  { success, failure }: etcdserverpb.TxnRequest,
  succeeded: boolean,
  outer: Branch | undefined,
): Branch {
  return { outer, succeeded, operations: succeeded ? success : failure, begun: 0, responses: [] };
}

/**
 * Runs every check that can refuse the transaction, on the chosen path, before its first write.
 * @param path iterates over the `Outcomes`
 * @throws ApiError futureRevision | compacted | leaseNotFound | keyNotFound
 */
function checkTxn(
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
function hasManyOperations(
  { compare, success, failure }: etcdserverpb.TxnRequest,
  outcomes: Outcomes,
): boolean {
  return outcomes.length > 1 || compare.length > 1 || (outcomes[0] ? success : failure).length > 1;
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
