import { etcdserverpb } from "@kvorum/api";
import { goQuote, messageOf } from "@kvorum/base";
import { ClientError } from "./client-error.js";
import type { CallOptions } from "./client-options.js";
import type { KeyPrefix } from "./key-prefix.js";
import { method } from "./method.js";
import {
  type Bytes,
  type DeleteOptions,
  deleteRequest,
  type GetOptions,
  type PutOptions,
  putRequest,
  rangeRequest,
} from "./ops.js";
import {
  type CompactResponse,
  type DeleteResponse,
  type GetResponse,
  type KeyValue,
  type PutResponse,
  received,
} from "./responses.js";
import type { Transport } from "./transport.js";
import { isReadOnly, type Op, type Txn, type TxnResult, txnRequest, withResults } from "./txn.js";

const { KVDefinition } = etcdserverpb;
const RANGE = method(KVDefinition, KVDefinition.methods.range);
const RANGE_STREAM = method(KVDefinition, KVDefinition.methods.rangeStream);
const PUT = method(KVDefinition, KVDefinition.methods.put);
const DELETE_RANGE = method(KVDefinition, KVDefinition.methods.deleteRange);
const TXN = method(KVDefinition, KVDefinition.methods.txn);
const COMPACT = method(KVDefinition, KVDefinition.methods.compact);

/** The value of a pair, which must be JSON. @throws ClientError "DATA_LOSS" */
export function readJson<Value = unknown>({ key, value }: KeyValue): Value {
  try {
    return JSON.parse(value.toString());
  } catch (cause) {
    const text = `the value of ${goQuote(key)} is no JSON: ${messageOf(cause)}`;
    throw new ClientError("DATA_LOSS", text, { cause });
  }
}

/** Keys and values. Every call throws ClientError. The counterpart of clientv3's KV. */
export class Kv {
  readonly #transport: Transport;
  readonly #keys: KeyPrefix;

  constructor(transport: Transport, keys: KeyPrefix) {
    this.#transport = transport;
    this.#keys = keys;
  }

  /** Reads one key or a range; linearizable unless `serializable` is set. */
  async get(key: Bytes, options: GetOptions & CallOptions = {}): Promise<GetResponse> {
    const request = this.#keys.range(rangeRequest(key, options));
    return this.#found(await this.#transport.unary(RANGE, request, "read", options));
  }

  /**
   * The value of one key that `putJson` wrote, or anybody as JSON; undefined when there is none.
   * @throws ClientError "DATA_LOSS" for a value that is no JSON
   */
  async getJson<Value = unknown>(
    key: Bytes,
    options: Pick<GetOptions, "revision" | "serializable"> & CallOptions = {},
  ): Promise<Value | undefined> {
    const { kvs } = await this.get(key, options);
    return kvs[0] === undefined ? undefined : readJson<Value>(kvs[0]);
  }

  /** As `get`, in pieces, so that a large range needs no large message (servers from 3.7). */
  async *getStream(
    key: Bytes,
    options: GetOptions & CallOptions = {},
  ): AsyncGenerator<GetResponse, void, undefined> {
    const request = this.#keys.range(rangeRequest(key, options));
    for await (const { rangeResponse } of this.#transport.responses(
      RANGE_STREAM,
      request,
      options,
    )) {
      if (rangeResponse !== undefined) yield this.#found(rangeResponse);
    }
  }

  async put(
    key: Bytes,
    value: Bytes,
    options: PutOptions & CallOptions = {},
  ): Promise<PutResponse> {
    const request = putRequest(key, value, options);
    const placed = { ...request, key: this.#keys.key(request.key) };
    const response = received(await this.#transport.unary(PUT, placed, "write", options));
    this.#keys.strip([response.prevKv]);
    return response;
  }

  /** Puts a value as JSON. @throws ClientError "INVALID_ARGUMENT" for one that JSON has no form for */
  async putJson(
    key: Bytes,
    value: unknown,
    options: PutOptions & CallOptions = {},
  ): Promise<PutResponse> {
    let text: string | undefined;
    try {
      text = JSON.stringify(value);
    } catch (cause) {
      throw new ClientError("INVALID_ARGUMENT", `JSON has no form for it: ${messageOf(cause)}`, {
        cause,
      });
    }
    if (text === undefined) {
      throw new ClientError("INVALID_ARGUMENT", `JSON has no form for ${typeof value}`);
    }
    return this.put(key, text, options);
  }

  /** @throws ClientError "OPTIONS" for `rangeEnd` together with `prefix` or `fromKey` */
  async delete(key: Bytes, options: DeleteOptions & CallOptions = {}): Promise<DeleteResponse> {
    const request = this.#keys.range(deleteRequest(key, options));
    const response = received(await this.#transport.unary(DELETE_RANGE, request, "write", options));
    this.#keys.strip(response.prevKvs);
    return response;
  }

  /**
   * Does `success` if all conditions hold, else `failure`. `results` of the response has the answer
   * to each request, in order and with its type, once `succeeded` says which list was done.
   */
  async txn<const Success extends readonly Op[] = [], const Failure extends readonly Op[] = []>(
    txn: Txn<Success, Failure>,
    options: CallOptions = {},
  ): Promise<TxnResult<Success, Failure>> {
    const safety = isReadOnly(txn) ? "read" : "write";
    const request = this.#keys.txn(txnRequest(txn));
    const response = received(await this.#transport.unary(TXN, request, safety, options));
    this.#keys.stripTxn(response);
    return withResults<Success, Failure>(response);
  }

  /**
   * Drops the history below `revision`.
   * @param options physical: resolve only when the space is free again
   */
  async compact(
    revision: number,
    options: { readonly physical?: boolean } & CallOptions = {},
  ): Promise<CompactResponse> {
    const request = { revision, physical: options.physical ?? false };
    return received(await this.#transport.unary(COMPACT, request, "write", options));
  }

  #found(response: etcdserverpb.RangeResponse): GetResponse {
    const found = received(response);
    this.#keys.strip(found.kvs);
    return found;
  }
}
