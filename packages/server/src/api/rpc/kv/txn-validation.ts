// Step 3 of the write path, for transactions: everything that can be refused without the store.
import { apiError, type etcdserverpb } from "@kvorum/api";
import { bytesToLatin1 } from "@kvorum/base";
import { type Interval, IntervalTree } from "@kvorum/mvcc";

type TxnRequest = etcdserverpb.TxnRequest;
type RequestOp = etcdserverpb.RequestOp;

/**
 * Checks a transaction on both branches: number of operations, keys, and duplicate keys.
 * @throws ApiError tooManyOps | emptyKey | keyNotFound | valueProvided | leaseProvided |
 *   invalidSortOption | duplicateKey
 */
export function validateTxn(request: TxnRequest, opsMax: number): void {
  checkOps(request, opsMax);
  if (mayRepeat(request.success)) collectWrites(request.success);
  if (mayRepeat(request.failure)) collectWrites(request.failure);
}

/** Most branches have a single, non-nested operation, which can't write a key twice. */
function mayRepeat(ops: readonly RequestOp[]): boolean {
  return ops.length > 1 || ops[0]?.request?.$case === "requestTxn";
}

/** A nested transaction's limit is its parent's, minus the parent's longest list. */
function checkOps(request: TxnRequest, opsMax: number): void {
  const largest = Math.max(request.compare.length, request.success.length, request.failure.length);
  if (largest > opsMax) throw apiError("tooManyOps");
  for (const compare of request.compare) {
    if (compare.key.length === 0) throw apiError("emptyKey");
  }
  for (const op of request.success) checkOp(op, opsMax - largest);
  for (const op of request.failure) checkOp(op, opsMax - largest);
}

function checkOp(op: RequestOp, opsLeft: number): void {
  const request = op.request;
  switch (request?.$case) {
    case "requestRange":
      validateRange(request.value);
      break;
    case "requestPut":
      validatePut(request.value);
      break;
    case "requestDeleteRange":
      if (request.value.key.length === 0) throw apiError("emptyKey");
      break;
    case "requestTxn":
      checkOps(request.value, opsLeft);
      break;
    default:
      throw apiError("keyNotFound");
  }
}

/** @throws ApiError emptyKey | invalidSortOption */
export function validateRange(request: etcdserverpb.RangeRequest): void {
  if (request.key.length === 0) throw apiError("emptyKey");
  const { sortOrder, sortTarget } = request;
  if (sortOrder < 0 || sortOrder > 2 || sortTarget < 0 || sortTarget > 4) {
    throw apiError("invalidSortOption");
  }
}

/** @throws ApiError emptyKey | valueProvided | leaseProvided */
export function validatePut(request: etcdserverpb.PutRequest): void {
  if (request.key.length === 0) throw apiError("emptyKey");
  if (request.ignoreValue && request.value.length !== 0) throw apiError("valueProvided");
  if (request.ignoreLease && request.lease !== 0n) throw apiError("leaseProvided");
}

/** What a branch deletes. With its nested transactions that may be hundreds of thousands of ranges. */
class Deletes {
  /** Raw byte bounds, one character a byte; a range end of "\0" makes an empty interval here. */
  readonly intervals: Interval[] = [];
  /** Holds the first `#entered` intervals; they are inserted only when a put is checked. */
  #tree: IntervalTree<Interval> | undefined;
  #entered = 0;

  /** Takes over both. The larger one keeps its tree. */
  static union(left: Deletes, right: Deletes): Deletes {
    if (left.intervals.length < right.intervals.length) return Deletes.union(right, left);
    for (const interval of right.intervals) left.intervals.push(interval);
    return left;
  }

  has(key: string): boolean {
    while (this.#entered < this.intervals.length) {
      const interval = this.intervals[this.#entered++]!;
      this.#tree ??= new IntervalTree();
      if (this.#tree.find(interval) === undefined) this.#tree.insert(interval);
    }
    return this.#tree?.holds(key) ?? false;
  }
}

interface Writes {
  readonly puts: Set<string>;
  readonly deletes: Deletes;
}

/**
 * The keys that one branch writes, refusing a key that would be written twice on one path. Deletes
 * may overlap, and so may the two branches of one nested transaction. The order of nested
 * transactions matters. Source: etcd's checkIntervals, whose quirks are kept.
 * @throws ApiError duplicateKey
 */
function collectWrites(ops: readonly RequestOp[]): Writes {
  let writes: Writes = { puts: new Set(), deletes: new Deletes() };
  for (const { request } of ops) {
    if (request?.$case !== "requestDeleteRange") continue;
    writes.deletes.intervals.push(intervalOf(request.value));
  }
  for (const { request } of ops) {
    if (request?.$case !== "requestTxn") continue;
    const { success, failure } = request.value;
    const nested = union(collectWrites(success), collectWrites(failure));
    if (repeats(writes, nested.puts)) throw apiError("duplicateKey");
    writes = union(writes, nested);
  }
  const { puts, deletes } = writes;
  for (const { request } of ops) {
    if (request?.$case !== "requestPut") continue;
    const key = bytesToLatin1(request.value.key);
    if (puts.has(key) || deletes.has(key)) throw apiError("duplicateKey");
    puts.add(key);
  }
  return writes;
}

/** Whether one of `keys` is already put or deleted. */
function repeats({ puts, deletes }: Writes, keys: Set<string>): boolean {
  const [fewer, more] = bySize(puts, keys);
  for (const key of fewer) if (more.has(key)) return true;
  if (deletes.intervals.length === 0) return false;
  for (const key of keys) if (deletes.has(key)) return true;
  return false;
}

/**
 * Consumes both and adds the smaller to the larger, or each nesting level would copy all those
 * below it.
 */
function union(left: Writes, right: Writes): Writes {
  const [fewer, puts] = bySize(left.puts, right.puts);
  for (const key of fewer) puts.add(key);
  return { puts, deletes: Deletes.union(left.deletes, right.deletes) };
}

function bySize(left: Set<string>, right: Set<string>): [smaller: Set<string>, Set<string>] {
  return left.size < right.size ? [left, right] : [right, left];
}

function intervalOf(request: etcdserverpb.DeleteRangeRequest): Interval {
  const key = bytesToLatin1(request.key);
  const end = request.rangeEnd.length === 0 ? `${key}\0` : bytesToLatin1(request.rangeEnd);
  return { key, end };
}

/** Whether a transaction changes nothing and may be served from the store without a proposal. */
export function isReadOnlyTxn(request: TxnRequest): boolean {
  const isRange = (op: RequestOp) => op.request?.$case === "requestRange";
  return request.success.every(isRange) && request.failure.every(isRange);
}

/** Whether a read-only transaction may be served without asking the leader. */
export function isSerializableTxn(request: TxnRequest): boolean {
  const isSerializable = (op: RequestOp) =>
    op.request?.$case !== "requestRange" || op.request.value.serializable;
  return request.success.every(isSerializable) && request.failure.every(isSerializable);
}
