import type { etcdserverpb } from "@kvorum/api";
import { bytesToLatin1 } from "@kvorum/base";
import type { OpenedStore } from "../../../state-machine/store/open-store.ts";
import { limitBounds } from "./limits.ts";

/** A request to the KV service. A single get, put or deletion is the only operation of one. */
export type Txn = etcdserverpb.TxnRequest;
export type Op = NonNullable<etcdserverpb.RequestOp["request"]>;

type Store = OpenedStore["store"];

const NO_BYTES = new Uint8Array(0);
const SORT_BY_CREATION = 2;

export function txnOf(...ops: Op[]): Txn {
  return { compare: [], success: ops.map((request) => ({ request })), failure: [] };
}

/** The operations of both branches, with those of nested transactions. */
export function opsOf({ success, failure }: Txn): Op[] {
  return [...success, ...failure].flatMap(({ request }) =>
    request?.$case === "requestTxn" ? opsOf(request.value) : (request ?? []),
  );
}

/** Whether the operation returns records, if its keys exist. */
export function returnsRecords(op: Op): boolean {
  return op.$case === "requestRange" || (op.$case !== "requestTxn" && op.value.prevKv);
}

/** The bytes that puts with `ignoreValue` store again, although their request lacks them. */
export function keptBytes(store: Store, ops: readonly Op[]): number {
  const puts = ops.filter((op) => op.$case === "requestPut" && op.value.ignoreValue);
  return recordBytes(store, puts);
}

/** Estimates a response from the key index. It is 0 only if the response has no record. */
export function returnedBytes(store: Store, ops: readonly Op[]): number {
  return recordBytes(store, ops.filter(returnsRecords));
}

/**
 * Whether this is the read with which a waiter of Go's `Mutex` or `Election` finds the one before it.
 * If that fails, `Campaign` leaves its key in the queue, and all later candidates wait for its lease.
 */
export function readsLockQueue(store: Store, [op, other]: readonly Op[]): boolean {
  if (op?.$case !== "requestRange" || other !== undefined) return false;
  const { limit, sortTarget, maxCreateRevision } = op.value;
  if (limit !== 1 || sortTarget !== SORT_BY_CREATION || maxCreateRevision <= 0) return false;
  let isLeased = false;
  store.visitSizes(op.value, (_bytes, keyOf) => {
    isLeased = store.hasLease(keyOf());
    return false;
  });
  return isLeased;
}

/** The operations that would run now. Undefined if a comparison has a range, which may take long. */
export function takenOps(store: Store, txn: Txn): Op[] | undefined {
  const { compare, success, failure } = txn;
  if (compare.some(({ rangeEnd }) => rangeEnd.length > 0)) return undefined;
  const holds = store.readTxn({ compare, success: [], failure: [] }).succeeded;
  const taken = (holds ? success : failure).map(({ request }) =>
    request?.$case === "requestTxn" ? takenOps(store, request.value) : (request ?? []),
  );
  return taken.every((ops) => ops !== undefined) ? taken.flat() : undefined;
}

/** The key, if the only write among the operations is the deletion of one key. */
export function onlyDeletedKey(ops: readonly Op[]): string | undefined {
  const [write, other] = ops.filter((op) => op.$case !== "requestRange");
  const isOnly = write?.$case === "requestDeleteRange" && other === undefined;
  return isOnly && write.value.rangeEnd.length === 0 ? bytesToLatin1(write.value.key) : undefined;
}

/** @returns Infinity if the operations have too many keys to look at */
function recordBytes(store: Store, ops: readonly Op[]): number {
  let [bytes, keysLeft] = [0, limitBounds.estimatedKeysMax + ops.length];
  for (const { $case, value } of ops) {
    if ($case === "requestTxn") continue;
    const get = $case === "requestRange" ? value : undefined;
    let wanted = get?.countOnly ? 1 : get?.limit || Number.POSITIVE_INFINITY;
    store.visitSizes({ rangeEnd: NO_BYTES, revision: 0, ...value }, (size, keyOf) => {
      bytes += get?.keysOnly || get?.countOnly ? keyOf().length : size;
      return --keysLeft > 0 && --wanted !== 0;
    });
    if (keysLeft <= 0) return Number.POSITIVE_INFINITY;
  }
  return bytes;
}
