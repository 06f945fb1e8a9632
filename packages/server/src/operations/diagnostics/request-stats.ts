import {
  type DecodedProposal,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  etcdserverpb,
  WireError,
} from "@kvorum/api";
import { goQuote } from "@kvorum/base";

/** What etcd's log line "request stats" says about a request. It has no values. */
export interface RequestStats {
  readonly count: number;
  readonly sizeBytes: number;
  /** Protobuf's text format, with `value_size` in place of each value. */
  readonly content: string;
}

/** etcd's numbers for the methods that it doesn't describe. */
export const NO_STATS: RequestStats = { count: -1, sizeBytes: -1, content: "" };

/** Longer content is cut: a transaction may have a megabyte of keys. */
const CONTENT_CHARACTERS_MAX = 4_096;

/**
 * Source: logUnaryRequestStats in etcd's v3rpc/interceptor.go.
 * @param succeeded which branch a transaction took; undefined if it failed
 */
export function requestStats(method: string, request: Buffer, succeeded?: boolean): RequestStats {
  const stats = (count: number, content: string, sizeBytes = request.length) => ({
    count,
    sizeBytes,
    content: cut(content),
  });
  try {
    if (method === "KV/Range") return stats(0, rangeText(decodeRangeRequest(request)));
    if (method === "KV/Put") return stats(1, putText(decodePutRequest(request)));
    if (method === "KV/DeleteRange") return stats(0, deleteText(decodeDeleteRangeRequest(request)));
    if (method !== "KV/Txn") return NO_STATS;
    const txn = decodeTxnRequest(request);
    const ops = succeeded === undefined ? [] : succeeded ? txn.success : txn.failure;
    const sizes = ops.map((op) => etcdserverpb.RequestOp.encode(op).finish().length);
    return stats(
      ops.length,
      txnText(txn),
      sizes.reduce((sum, size) => sum + size, 0),
    );
  } catch (error) {
    if (error instanceof WireError) return NO_STATS;
    throw error;
  }
}

/**
 * Describes an entry's request for the log, without values, passwords and tokens. Source:
 * InternalRaftStringer in etcd's raft_internal_stringer.go.
 */
export function proposalText({ put, deleteRange, txn, other }: DecodedProposal): string {
  if (put) return cut(`put:<${putText(put)}>`);
  if (deleteRange) return cut(`delete_range:<${deleteText(deleteRange)}>`);
  if (txn) return cut(`txn:<${txnText(txn)}>`);
  const { header: _header, ID: _id, leaseGrant, leaseRevoke, compaction, ...rest } = other ?? {};
  const id = ({ ID }: { ID: bigint }) =>
    `id:${BigInt.asUintN(64, ID).toString(16).padStart(16, "0")}`;
  if (leaseGrant) return `lease_grant:<ttl:${leaseGrant.TTL}-second ${id(leaseGrant)}>`;
  if (leaseRevoke) return `lease_revoke:<${id(leaseRevoke)}>`;
  if (compaction) return `compaction:<${fieldsText({ ...compaction })}>`;
  // Any other request may hold a secret, so it is only named.
  const [name = "unknown"] = Object.entries(rest).find(([, request]) => request) ?? [];
  return `${snakeCase(name)}:<>`;
}

function cut(text: string): string {
  return text.length > CONTENT_CHARACTERS_MAX
    ? `${text.slice(0, CONTENT_CHARACTERS_MAX)}...`
    : text;
}

function snakeCase(name: string): string {
  return name.replace(/[A-Z]/g, (upper) => `_${upper.toLowerCase()}`);
}

function rangeText(range: etcdserverpb.RangeRequest): string {
  const { RangeRequest_SortOrder: Order, RangeRequest_SortTarget: Target } = etcdserverpb;
  return fieldsText({
    ...range,
    sortOrder: enumText(Order, range.sortOrder),
    sortTarget: enumText(Target, range.sortTarget),
  });
}

function putText(put: etcdserverpb.PutRequest): string {
  const { key, value, lease, prevKv, ignoreValue, ignoreLease } = put;
  return fieldsText({ key, valueSize: value.length, lease, prevKv, ignoreValue, ignoreLease });
}

function deleteText({ key, rangeEnd, prevKv }: etcdserverpb.DeleteRangeRequest): string {
  return fieldsText({ key, rangeEnd, prevKv });
}

function txnText(txn: etcdserverpb.TxnRequest): string {
  let text = "";
  // The whole text of a large transaction would fill the heap, only to be cut.
  for (const part of txnParts(txn)) {
    text += part;
    if (text.length > CONTENT_CHARACTERS_MAX) break;
  }
  return text;
}

function* txnParts({ compare, success, failure }: etcdserverpb.TxnRequest): Generator<string> {
  yield "compare:<";
  for (const [i, one] of compare.entries()) yield (i > 0 ? " " : "") + compareText(one);
  yield "> success:<";
  yield* opsParts(success);
  yield "> failure:<";
  yield* opsParts(failure);
  yield ">";
}

function compareText({ result, target, key, targetUnion, rangeEnd }: etcdserverpb.Compare): string {
  const operand =
    targetUnion?.$case === "value"
      ? { valueSize: targetUnion.value.length }
      : targetUnion && { [targetUnion.$case]: String(targetUnion.value) };
  return fieldsText({
    result: enumText(etcdserverpb.Compare_CompareResult, result),
    target: enumText(etcdserverpb.Compare_CompareTarget, target),
    key,
    ...operand,
    rangeEnd,
  });
}

function* opsParts(ops: readonly etcdserverpb.RequestOp[]): Generator<string> {
  for (const [i, { request }] of ops.entries()) {
    if (i > 0) yield " ";
    switch (request?.$case) {
      case "requestRange":
        yield `request_range:{${rangeText(request.value)}}`;
        break;
      case "requestPut":
        yield `request_put:<${putText(request.value)}>`;
        break;
      case "requestDeleteRange":
        yield `request_delete_range:{${deleteText(request.value)}}`;
        break;
      case "requestTxn":
        yield "request_txn:<";
        yield* txnParts(request.value);
        yield ">";
        break;
    }
  }
}

function enumText(names: Readonly<Record<string, number | string>>, value: number): string {
  if (value === 0) return "";
  return Object.keys(names).find((name) => names[name] === value) ?? String(value);
}

type Field = Uint8Array | string | number | bigint | boolean | undefined;

/** Fields with their default value are left out. */
function fieldsText(fields: Readonly<Record<string, Field>>): string {
  return Object.entries(fields)
    .filter(([, value]) => (value instanceof Uint8Array ? value.length > 0 : Boolean(value)))
    .map(([name, value]) => {
      const text =
        value instanceof Uint8Array ? goQuote(value.subarray(0, CONTENT_CHARACTERS_MAX)) : value;
      return `${snakeCase(name)}:${text}`;
    })
    .join(" ");
}
