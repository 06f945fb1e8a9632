import { etcdserverpb } from "@kvorum/api";
import { asBuffer, goQuote, messageOf, prefixEnd, utf8 } from "@kvorum/base";
import { warnOfMisuse } from "@kvorum/base/node";
import { ClientError } from "../client-error.ts";
import type { KeyValue } from "../responses.ts";

const { DeleteRangeRequest } = etcdserverpb;
const { RangeRequest_SortOrder, RangeRequest_SortTarget } = etcdserverpb;

/** A key or value: text is sent as UTF-8. A buffer may be reused as soon as the call returns. */
export type Bytes = string | Uint8Array;

/** Extends a request from one key to a range. Set at most one of the three options. */
export interface KeyRange {
  /** All keys from the given key up to, but not including, `rangeEnd`. */
  readonly rangeEnd?: Bytes | undefined;
  /** All keys that start with the given key. An empty key selects every key. */
  readonly prefix?: boolean | undefined;
  /** All keys greater than or equal to the given key. */
  readonly fromKey?: boolean | undefined;
}

export interface GetOptions extends KeyRange {
  /** Most keys to return; 0 means all. */
  readonly limit?: number;
  /** The revision to read at; 0 means the latest. */
  readonly revision?: number;
  readonly order?: "none" | "ascend" | "descend";
  readonly sortBy?: "key" | "version" | "create" | "mod" | "value";
  /** Serve the read from the member's own state, without asking the leader. */
  readonly serializable?: boolean;
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
  readonly minModRevision?: number;
  readonly maxModRevision?: number;
  readonly minCreateRevision?: number;
  readonly maxCreateRevision?: number;
}

export interface PutOptions {
  /** The lease to attach the key to; 0n for none. */
  readonly lease?: bigint;
  /** Return the pair as it was before. */
  readonly prevKv?: boolean;
  /** Keep the present value; the one given must be empty. */
  readonly ignoreValue?: boolean;
  /** Keep the present lease. */
  readonly ignoreLease?: boolean;
}

export interface DeleteOptions extends KeyRange {
  /** Return the pairs that were deleted. */
  readonly prevKv?: boolean;
}

const ORDERS = {
  none: RangeRequest_SortOrder.NONE,
  ascend: RangeRequest_SortOrder.ASCEND,
  descend: RangeRequest_SortOrder.DESCEND,
} as const;

const TARGETS = {
  key: RangeRequest_SortTarget.KEY,
  version: RangeRequest_SortTarget.VERSION,
  create: RangeRequest_SortTarget.CREATE,
  mod: RangeRequest_SortTarget.MOD,
  value: RangeRequest_SortTarget.VALUE,
} as const;

const ZERO = Buffer.from([0]);
const EMPTY = Buffer.alloc(0);

/**
 * Encodes text as UTF-8; returns bytes as they are, without a copy.
 * @throws ClientError for any other type, since `[]` would pass for the empty key. Also for text
 * with a lone surrogate, since replacing it could merge two keys.
 */
export function toBytes(value: Bytes): Uint8Array {
  if (typeof value !== "string") {
    if (ArrayBuffer.isView(value)) return asBuffer(value);
    throw wrongType("a key or value", value, "a text or a Buffer");
  }
  if (!value.isWellFormed()) throw new ClientError("INVALID_ARGUMENT", HALF_PAIR);
  return utf8(value);
}

/** The error for an argument that the types forbid. */
export function wrongType(what: string, given: unknown, wanted: string): ClientError {
  const type = Object.prototype.toString.call(given).slice(8, -1);
  return new ClientError("INVALID_ARGUMENT", `${what} is of the type ${type}: give ${wanted}`);
}

/** Looks up an argument that is one of a few words. @throws ClientError "INVALID_ARGUMENT" */
export function oneOf<Word extends string, Value>(
  what: string,
  given: Word,
  table: Readonly<Record<Word, Value>>,
): Value {
  if (Object.hasOwn(table, given)) return table[given];
  const words = Object.keys(table).map((word) => JSON.stringify(word));
  const text = `${what} can't be ${JSON.stringify(String(given))}: write one of ${words.join(", ")}`;
  throw new ClientError("INVALID_ARGUMENT", text);
}

const HALF_PAIR =
  "a key or value holds half of a surrogate pair, as a text has that was cut within a character: " +
  "cut between characters, or give the bytes";

/** `[key, rangeEnd)` in wire format; an empty end means a single key. */
export function keyRange(key: Bytes, range: KeyRange): { key: Uint8Array; rangeEnd: Uint8Array } {
  const start = toBytes(key);
  const isOpen = range.fromKey === true || range.prefix === true;
  if (!isOpen) return { key: start, rangeEnd: toBytes(range.rangeEnd ?? EMPTY) };
  if (start.length === 0) return { key: ZERO, rangeEnd: ZERO };
  return { key: start, rangeEnd: range.prefix === true ? prefixEnd(start) : ZERO };
}

/**
 * Like `keyRange`, for calls that must not reach beyond an explicit `rangeEnd`.
 * @throws ClientError "OPTIONS" if `prefix` or `fromKey` reaches beyond `rangeEnd`
 */
export function strictKeyRange(verb: "delete" | "grant", key: Bytes, range: KeyRange) {
  const found = keyRange(key, range);
  const given = toBytes(range.rangeEnd ?? EMPTY);
  if (given.length === 0 || ZERO.equals(given)) return found;
  if (!ZERO.equals(found.rangeEnd) && Buffer.compare(found.rangeEnd, given) <= 0) return found;
  const text = `prefix and fromKey would ${verb} beyond rangeEnd: give one of them`;
  throw new ClientError("OPTIONS", text);
}

export function rangeRequest(key: Bytes, options: GetOptions): etcdserverpb.RangeRequest {
  const range = keyRange(key, options);
  const isSorted = options.order !== undefined || options.sortBy !== undefined;
  return {
    key: range.key,
    rangeEnd: range.rangeEnd,
    limit: options.limit ?? 0,
    revision: options.revision ?? 0,
    sortOrder: isSorted ? oneOf("order", orderOf(options), ORDERS) : ORDERS.none,
    sortTarget: isSorted ? oneOf("sortBy", options.sortBy ?? "key", TARGETS) : TARGETS.key,
    serializable: options.serializable ?? false,
    keysOnly: options.keysOnly ?? false,
    countOnly: options.countOnly ?? false,
    minModRevision: options.minModRevision ?? 0,
    maxModRevision: options.maxModRevision ?? 0,
    minCreateRevision: options.minCreateRevision ?? 0,
    maxCreateRevision: options.maxCreateRevision ?? 0,
  };
}

function orderOf({ order = "none", sortBy = "key", limit }: GetOptions): keyof typeof ORDERS {
  // Keys come in ascending order anyway; clientv3 drops the request to sort for the same reason.
  if (sortBy === "key") return order === "ascend" ? "none" : order;
  // Without an order, etcd applies the limit first, and sorts only the keys that are left.
  return order === "none" && limit ? "ascend" : order;
}

export function putRequest(key: Bytes, value: Bytes, options: PutOptions): etcdserverpb.PutRequest {
  if ((value === undefined || value === null) && !options.ignoreValue) {
    warnOfMisuse(`put stores an empty value in place of ${value}: give a text or a Buffer`);
  }
  return {
    key: toBytes(key),
    value: toBytes(value ?? EMPTY),
    lease: options.lease ?? 0n,
    prevKv: options.prevKv ?? false,
    ignoreValue: options.ignoreValue ?? false,
    ignoreLease: options.ignoreLease ?? false,
  };
}

export function deleteRequest(key: Bytes, options: DeleteOptions): etcdserverpb.DeleteRangeRequest {
  const range = strictKeyRange("delete", key, options);
  return DeleteRangeRequest.create({ ...range, prevKv: options.prevKv ?? false });
}

/**
 * Parses the value of a pair or of a change as JSON.
 * @throws ClientError "DATA_LOSS" if it is not valid JSON
 */
export function readJson<Value = unknown>({ key, value }: Pick<KeyValue, "key" | "value">): Value {
  try {
    return JSON.parse(value.toString());
  } catch (cause) {
    const text = `the value of ${goQuote(key)} is no JSON: ${messageOf(cause)}`;
    throw new ClientError("DATA_LOSS", text, { cause });
  }
}

/** @throws ClientError "INVALID_ARGUMENT" if JSON can't encode the value */
export function writeJson(value: unknown): string {
  let text: string | undefined;
  try {
    text = JSON.stringify(value);
  } catch (cause) {
    const problem = `the value can't be encoded as JSON: ${messageOf(cause)}`;
    throw new ClientError("INVALID_ARGUMENT", problem, { cause });
  }
  if (text !== undefined) return text;
  throw new ClientError("INVALID_ARGUMENT", `JSON can't encode a value of type ${typeof value}`);
}
