import { type DecodedProposal, decodeProposal, type etcdserverpb } from "@kvorum/api";
import { bytesToLatin1 } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";

/**
 * The single keys that entries will put or delete, if their transactions succeed. Decodes only as far
 * as it is iterated.
 * @throws as `decodeProposal`
 */
export function* writtenKeys(entries: readonly Entry[]): Generator<string, void> {
  for (const { type, data } of entries) {
    if (type !== EntryType.Normal || data.length === 0) continue;
    const { put, deleteRange, txn } = decodeProposal(data);
    if (put !== undefined) yield bytesToLatin1(put.key);
    else if (deleteRange?.rangeEnd.length === 0) yield bytesToLatin1(deleteRange.key);
    else if (txn !== undefined) yield* keysOf(txn);
  }
}

/** A proposal's puts, from both branches of a transaction and from nested ones. */
export function putsOf({ put, txn }: Partial<DecodedProposal>): etcdserverpb.PutRequest[] {
  if (txn === undefined) return put === undefined ? [] : [put];
  return [...txn.success, ...txn.failure].flatMap(({ request }) => {
    if (request?.$case === "requestPut") return [request.value];
    return request?.$case === "requestTxn" ? putsOf({ txn: request.value }) : [];
  });
}

function* keysOf({ success }: etcdserverpb.TxnRequest): Generator<string, void> {
  for (const { request } of success) {
    if (request?.$case === "requestTxn") yield* keysOf(request.value);
    const isOneKey =
      request?.$case === "requestPut" ||
      (request?.$case === "requestDeleteRange" && request.value.rangeEnd.length === 0);
    if (isOneKey) yield bytesToLatin1(request.value.key);
  }
}
