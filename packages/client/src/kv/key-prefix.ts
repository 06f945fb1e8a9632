import { apiErrorText, type etcdserverpb, type mvccpb } from "@kvorum/api";
import { lastingCopy, prefixEnd } from "@kvorum/base";
import { ClientError } from "../client-error.ts";
import { type Bytes, toBytes } from "./ops.ts";

interface KeyRange {
  readonly key: Uint8Array;
  readonly rangeEnd: Uint8Array;
}

/** The condition with its whole key, as the server gets it. */
const ANCHORED = Symbol("anchored");
type Condition = etcdserverpb.Compare & { readonly [ANCHORED]?: etcdserverpb.Compare };

type Pair = mvccpb.KeyValue | undefined;

/**
 * A key namespace: adds the prefix to the keys of requests and strips it from those of responses.
 * The counterpart of clientv3's package namespace.
 */
export class KeyPrefix {
  readonly #prefix: Uint8Array;

  constructor(prefix: Bytes) {
    this.#prefix = lastingCopy(toBytes(prefix));
  }

  /** A nested namespace. */
  below(prefix: Bytes): KeyPrefix {
    return new KeyPrefix(Buffer.concat([this.#prefix, toBytes(prefix)]));
  }

  /** @throws ClientError "INVALID_ARGUMENT" for the empty key, which would be the prefix itself */
  key(key: Uint8Array): Uint8Array {
    if (this.#prefix.length === 0) return key;
    if (key.length === 0) throw new ClientError("INVALID_ARGUMENT", apiErrorText("emptyKey"));
    return Buffer.concat([this.#prefix, key]);
  }

  range<Request extends KeyRange>(request: Request): Request {
    if (this.#prefix.length === 0) return request;
    const { rangeEnd } = request;
    return { ...request, key: this.key(request.key), rangeEnd: this.#end(rangeEnd) };
  }

  txn({ compare, success, failure }: etcdserverpb.TxnRequest): etcdserverpb.TxnRequest {
    return {
      compare: compare.map((one: Condition) => one[ANCHORED] ?? this.range(one)),
      success: success.map((one) => this.#op(one)),
      failure: failure.map((one) => this.#op(one)),
    };
  }

  /** Ties a condition to this namespace, whichever namespace runs its transaction. */
  anchored(comparison: etcdserverpb.Compare): Condition {
    return { ...comparison, [ANCHORED]: this.range(comparison) };
  }

  /** Takes the prefix off the keys of pairs that were received, in place. */
  strip(pairs: readonly Pair[]): void {
    if (this.#prefix.length === 0) return;
    for (const pair of pairs) {
      if (pair !== undefined) pair.key = this.stripped(pair.key);
    }
  }

  has(key: Uint8Array): boolean {
    return Buffer.compare(key.subarray(0, this.#prefix.length), this.#prefix) === 0;
  }

  stripped<Key extends Uint8Array>(key: Key): Key {
    return key.subarray(this.#prefix.length) as Key;
  }

  /** As `strip`, for the responses within a transaction. */
  stripTxn({ responses }: Pick<etcdserverpb.TxnResponse, "responses">): void {
    if (this.#prefix.length === 0) return;
    for (const { response } of responses) {
      if (response?.$case === "responseRange") this.strip(response.value.kvs);
      else if (response?.$case === "responsePut") this.strip([response.value.prevKv]);
      else if (response?.$case === "responseDeleteRange") this.strip(response.value.prevKvs);
      else if (response?.$case === "responseTxn") this.stripTxn(response.value);
    }
  }

  #op(one: etcdserverpb.RequestOp): etcdserverpb.RequestOp {
    const { request } = one;
    switch (request?.$case) {
      case "requestRange":
        return { request: { $case: "requestRange", value: this.range(request.value) } };
      case "requestDeleteRange":
        return { request: { $case: "requestDeleteRange", value: this.range(request.value) } };
      case "requestPut": {
        const value = { ...request.value, key: this.key(request.value.key) };
        return { request: { $case: "requestPut", value } };
      }
      case "requestTxn":
        return { request: { $case: "requestTxn", value: this.txn(request.value) } };
      default:
        return one;
    }
  }

  /** An empty end means one key, a zero byte the end of all keys. */
  #end(rangeEnd: Uint8Array): Uint8Array {
    if (rangeEnd.length === 0) return rangeEnd;
    const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
    return isOpen ? prefixEnd(this.#prefix) : Buffer.concat([this.#prefix, rangeEnd]);
  }
}

/** All keys. */
export const ALL_KEYS = new KeyPrefix("");
