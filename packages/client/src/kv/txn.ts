import { etcdserverpb } from "@kvorum/api";
import { ClientError } from "../client-error.ts";
import { refuseFence } from "../fence.ts";
import { owned, ownedFields } from "../owned.ts";
import {
  type DeleteResponse,
  type GetResponse,
  type PutResponse,
  received,
  type TxnResponse,
} from "../responses.ts";
import {
  type Bytes,
  type DeleteOptions,
  deleteRequest,
  type GetOptions,
  type KeyRange,
  keyRange,
  oneOf,
  type PutOptions,
  putRequest,
  rangeRequest,
  toBytes,
  writeJson,
} from "./ops.ts";

const { Compare_CompareResult, Compare_CompareTarget } = etcdserverpb;

/** One request inside a transaction. */
export type Op = etcdserverpb.RequestOp;

/**
 * A request tagged with its response type; the tag exists only for the compiler. Each kind of
 * request uses a different property name, so a list that starts with one kind accepts the others.
 */
export interface GetOp extends Op {
  readonly "~get"?: GetResponse;
}
export interface PutOp extends Op {
  readonly "~put"?: PutResponse;
}
export interface DeleteOp extends Op {
  readonly "~delete"?: DeleteResponse;
}
export interface TxnOp<Result> extends Op {
  readonly "~txn"?: Result;
}

type ResponseOf<Request> = Request extends Op
  ? keyof Request extends keyof Op
    ? unknown
    : NonNullable<Request[Exclude<keyof Request, keyof Op>]>
  : never;

/** One condition of a transaction. */
export type Comparison = etcdserverpb.Compare;
export type CompareSign = "=" | "!=" | ">" | "<";

/** If all of `compare` hold, does `success`, else `failure`; all in one revision. */
export interface Txn<
  Success extends readonly Op[] = readonly Op[],
  Failure extends readonly Op[] = readonly Op[],
> {
  readonly compare?: readonly Comparison[];
  readonly success?: Success;
  readonly failure?: Failure;
}

/** The responses to a list of requests, each with its type. */
export type Answers<Ops extends readonly Op[]> = {
  -readonly [At in keyof Ops]: ResponseOf<Ops[At]>;
};

/** The result of a transaction. */
export type TxnResult<Success extends readonly Op[], Failure extends readonly Op[]> = TxnResponse &
  (
    | { readonly succeeded: true; readonly results: Answers<Success> }
    | { readonly succeeded: false; readonly results: Answers<Failure> }
  );

/** Makes the requests of a transaction. They hold copies of the keys and values. */
export const op = {
  get(key: Bytes, options: GetOptions = {}): GetOp {
    return { request: { $case: "requestRange", value: ownedFields(rangeRequest(key, options)) } };
  },
  put(key: Bytes, value: Bytes, options: PutOptions = {}): PutOp {
    refuseFence(options);
    const request = putRequest(owned(key), owned(value), options);
    return { request: { $case: "requestPut", value: request } };
  },
  /** @throws ClientError "INVALID_ARGUMENT" if JSON can't encode the value */
  putJson(key: Bytes, value: unknown, options: PutOptions = {}): PutOp {
    return op.put(key, writeJson(value), options);
  },
  delete(key: Bytes, options: DeleteOptions = {}): DeleteOp {
    refuseFence(options);
    const value = ownedFields(deleteRequest(key, options));
    return { request: { $case: "requestDeleteRange", value } };
  },
  txn<const Success extends readonly Op[] = [], const Failure extends readonly Op[] = []>(
    txn: Txn<Success, Failure>,
    options?: never,
  ): TxnOp<TxnResult<Success, Failure>> {
    refuseFence(options);
    return { request: { $case: "requestTxn", value: txnRequest(txn) } };
  },
} as const;

/** Builds transaction conditions. With a range, every key in it must meet the condition. */
export const compare = {
  version(key: Bytes, sign: CompareSign, version: number, range: KeyRange = {}): Comparison {
    const target = Compare_CompareTarget.VERSION;
    return comparison(key, sign, target, { $case: "version", value: version }, range);
  },
  createRevision(key: Bytes, sign: CompareSign, revision: number, range: KeyRange = {}) {
    const target = Compare_CompareTarget.CREATE;
    return comparison(key, sign, target, { $case: "createRevision", value: revision }, range);
  },
  modRevision(key: Bytes, sign: CompareSign, revision: number, range: KeyRange = {}): Comparison {
    const target = Compare_CompareTarget.MOD;
    return comparison(key, sign, target, { $case: "modRevision", value: revision }, range);
  },
  value(key: Bytes, sign: CompareSign, value: Bytes, range: KeyRange = {}): Comparison {
    const target = Compare_CompareTarget.VALUE;
    return comparison(key, sign, target, { $case: "value", value: toBytes(owned(value)) }, range);
  },
  lease(key: Bytes, sign: CompareSign, lease: bigint, range: KeyRange = {}): Comparison {
    const target = Compare_CompareTarget.LEASE;
    return comparison(key, sign, target, { $case: "lease", value: lease }, range);
  },
} as const;

/** @throws ClientError "INVALID_ARGUMENT" if conditions or requests are under the wrong name */
export function txnRequest(txn: Txn) {
  const { compare = [], success = [], failure = [] } = txn;
  refuseFence(txn);
  if (txn.compare === undefined) refuseMisplaced(txn, "targetUnion");
  if (txn.success === undefined && txn.failure === undefined) refuseMisplaced(txn, "request");
  const comparisons = [...compare];
  const wrong = comparisons.findIndex((it) => it?.result === undefined || it.target === undefined);
  if (wrong >= 0) {
    const text = `compare[${wrong}] is no comparison: make one as in compare.value(key, "=", value)`;
    throw new ClientError("INVALID_ARGUMENT", text);
  }
  return { compare: comparisons, success: [...success], failure: [...failure] };
}

const PARTS = ["compare", "success", "failure"];

/** @param mark the field that identifies a condition or a request */
function refuseMisplaced(txn: Txn, mark: "targetUnion" | "request"): void {
  for (const [name, value] of Object.entries(txn)) {
    if (PARTS.includes(name) || [value].flat()[0]?.[mark] === undefined) continue;
    const wrong = Array.isArray(txn) ? "is no list" : `has no part ${JSON.stringify(name)}`;
    const text = `a transaction ${wrong}: write { compare: […], success: […], failure: […] }`;
    throw new ClientError("INVALID_ARGUMENT", text);
  }
}

/** Whether both branches only read, so that the transaction is safe to retry. */
export function isReadOnly({ success = [], failure = [] }: Txn): boolean {
  return [...success, ...failure].every(
    ({ request }) =>
      request?.$case === "requestRange" ||
      (request?.$case === "requestTxn" && isReadOnly(request.value)),
  );
}

const SIGNS = {
  "=": Compare_CompareResult.EQUAL,
  "!=": Compare_CompareResult.NOT_EQUAL,
  ">": Compare_CompareResult.GREATER,
  "<": Compare_CompareResult.LESS,
} as const;

function comparison(
  key: Bytes,
  sign: CompareSign,
  target: etcdserverpb.Compare_CompareTarget,
  targetUnion: Comparison["targetUnion"],
  range: KeyRange,
): Comparison {
  const result = oneOf("a comparison's sign", sign, SIGNS);
  return { result, target, targetUnion, ...ownedFields(keyRange(key, range)) };
}

/** Adds `results`, the response to each request, to the received response. */
export function withResults<Success extends readonly Op[], Failure extends readonly Op[]>(
  response: TxnResponse,
): TxnResult<Success, Failure> {
  // The server responds to each request of the branch that ran, in order, with the matching type.
  return Object.assign(response, { results: response.responses.map(resultOf) }) as TxnResult<
    Success,
    Failure
  >;
}

function resultOf({ response }: TxnResponse["responses"][number]): unknown {
  if (response === undefined) return undefined;
  const result = received(response.value);
  return response.$case === "responseTxn" ? withResults(result as TxnResponse) : result;
}
