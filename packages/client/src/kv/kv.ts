import {
  decodePutResponse,
  decodeRangeResponse,
  encodePutRequest,
  encodeRangeRequest,
  etcdserverpb,
} from "@kvorum/api";
import type { CallOptions } from "../client-options.ts";
import { hasFence } from "../fence.ts";
import { owned, ownedFields } from "../owned.ts";
import {
  type CompactResponse,
  type DeleteResponse,
  type GetResponse,
  type PutResponse,
  received,
} from "../responses.ts";
import { method } from "../transport/method.ts";
import type { Transport } from "../transport/transport.ts";
import { fencedTxn, takeFence, type WriteOptions } from "./fenced-txn.ts";
import type { KeyPrefix } from "./key-prefix.ts";
import {
  type Bytes,
  type DeleteOptions,
  deleteRequest,
  type GetOptions,
  type PutOptions,
  putRequest,
  rangeRequest,
  readJson,
  toBytes,
  writeJson,
} from "./ops.ts";
import { type PagesOptions, pagesOf } from "./pages.ts";
import { type Transaction, type TransactOptions, transact } from "./transact.ts";
import {
  type Comparison,
  isReadOnly,
  type Op,
  op,
  type Txn,
  type TxnResult,
  txnRequest,
  withResults,
} from "./txn.ts";
import { ofOneKey, type Updated, type Updater, update } from "./update.ts";

const { KVDefinition } = etcdserverpb;
const RANGE = {
  ...method(KVDefinition, KVDefinition.methods.range),
  serialize: encodeRangeRequest,
  deserialize: decodeRangeResponse,
};
const RANGE_STREAM = method(KVDefinition, KVDefinition.methods.rangeStream);
const PUT = {
  ...method(KVDefinition, KVDefinition.methods.put),
  serialize: encodePutRequest,
  deserialize: decodePutResponse,
};
const DELETE_RANGE = method(KVDefinition, KVDefinition.methods.deleteRange);
const TXN = method(KVDefinition, KVDefinition.methods.txn);
const COMPACT = method(KVDefinition, KVDefinition.methods.compact);

/** Keys and values. Calls fail with ClientError. The counterpart of clientv3's KV. */
export class Kv {
  readonly #transport: Transport;
  readonly #keys: KeyPrefix;

  /** @internal */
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
   * Reads one key and parses its value as JSON, whether or not `putJson` wrote it. Resolves to
   * undefined if the key does not exist.
   * @throws ClientError "DATA_LOSS" if the value is not valid JSON
   */
  async getJson<Value = unknown>(
    key: Bytes,
    options: Pick<GetOptions, "revision" | "serializable"> & CallOptions = {},
  ): Promise<Value | undefined> {
    const { kvs } = await this.get(key, options);
    return kvs[0] === undefined ? undefined : readJson<Value>(kvs[0]);
  }

  /** Like `get`, but in chunks, so a large range needs no large message. Needs a 3.7+ server. */
  getStream(
    key: Bytes,
    options: GetOptions & CallOptions = {},
  ): AsyncGenerator<GetResponse, void, undefined> {
    return this.#chunks(owned(key), ownedFields(options));
  }

  async *#chunks(key: Bytes, options: GetOptions & CallOptions) {
    const request = this.#keys.range(rangeRequest(key, options));
    for await (const { rangeResponse } of this.#transport.responses(
      RANGE_STREAM,
      request,
      options,
    )) {
      if (rangeResponse !== undefined) yield this.#found(rangeResponse);
    }
  }

  /**
   * Reads all keys with a prefix in order, with a request for each page. All pages are of one
   * revision, which their headers name. There is at least one. A page that the member refuses as
   * "too many requests" is asked for again, for up to `options.timeoutMs`.
   * @throws ClientError with the refusal "compacted" if that revision is compacted meanwhile
   */
  pages(prefix: Bytes, options: PagesOptions = {}): AsyncGenerator<GetResponse, void, undefined> {
    return pagesOf(this, owned(prefix), ownedFields(options));
  }

  async put(
    key: Bytes,
    value: Bytes,
    options: PutOptions & WriteOptions = {},
  ): Promise<PutResponse> {
    if (hasFence(options))
      return this.#fenced(op.put(key, value, takeFence(options).options), options);
    const request = putRequest(key, value, options);
    request.key = this.#keys.key(request.key);
    const response = received(await this.#transport.unary(PUT, request, "write", options));
    this.#keys.strip([response.prevKv]);
    return response;
  }

  /** Puts a value as JSON. @throws ClientError "INVALID_ARGUMENT" if it can't be serialized */
  async putJson(
    key: Bytes,
    value: unknown,
    options: PutOptions & WriteOptions = {},
  ): Promise<PutResponse> {
    return this.put(key, writeJson(value), options);
  }

  /**
   * Reads, decides and writes several keys as one transaction. `decide` reads one revision of the
   * store. Its writes are committed together, unless a key that it has read has changed meanwhile.
   * Then it begins again, so `decide` may be called several times. If a compaction prevents the
   * next read of such an attempt, the attempt is abandoned, and that read never settles.
   * @param options `timeoutMs` and `signal` hold for the whole call
   * @returns what `decide` has returned
   * @throws what `decide` throws, or ClientError "ABORTED" if the fence is lost; nothing is written
   *   then. After another ClientError the writes may have been applied.
   */
  async transact<Result>(
    decide: (transaction: Transaction) => Result | Promise<Result>,
    options: TransactOptions = {},
  ): Promise<Result> {
    return (await transact(this, decide, options)).result;
  }

  /**
   * Replaces a key's value by what `change` makes of it; see `updateAll`.
   * @param change gets `undefined` if the key does not exist
   */
  update(
    key: Bytes,
    change: (value: Buffer | undefined) => Updated<Bytes> | Promise<Updated<Bytes>>,
    options: TransactOptions = {},
  ): Promise<number> {
    return this.updateAll([key], ofOneKey(change), options);
  }

  /** As `update`, for a value in JSON. @throws ClientError as `getJson` and `putJson` */
  updateJson<Value = unknown>(
    key: Bytes,
    change: (value: Value | undefined) => Updated<Value> | Promise<Updated<Value>>,
    options: TransactOptions = {},
  ): Promise<number> {
    return this.updateAllJson<Value>([key], ofOneKey(change), options);
  }

  /**
   * Reads the keys and writes what `change` returns, by `transact`. Keys keep their leases.
   * @param change returns a value for each key: `DELETE` deletes it, and `undefined` leaves it
   * @returns the revision at which the keys had the new values
   */
  updateAll(
    keys: readonly Bytes[],
    change: Updater<Buffer, Bytes>,
    options: TransactOptions = {},
  ): Promise<number> {
    return update(this, { keys, change, read: "get", write: toBytes }, options);
  }

  /** As `updateAll`, for values in JSON. */
  updateAllJson<Value = unknown>(
    keys: readonly Bytes[],
    change: Updater<Value, Value>,
    options: TransactOptions = {},
  ): Promise<number> {
    return update(this, { keys, change, read: "getJson", write: writeJson }, options);
  }

  /** @throws ClientError "OPTIONS" if `prefix` or `fromKey` would override `rangeEnd` */
  async delete(key: Bytes, options: DeleteOptions & WriteOptions = {}): Promise<DeleteResponse> {
    if (hasFence(options)) return this.#fenced(op.delete(key, takeFence(options).options), options);
    const request = this.#keys.range(deleteRequest(key, options));
    const response = received(await this.#transport.unary(DELETE_RANGE, request, "write", options));
    this.#keys.strip(response.prevKvs);
    return response;
  }

  /**
   * Runs `success` if all conditions hold, otherwise `failure`. The response's `results` holds the
   * result of each request, in order. Check `succeeded` to narrow their types to the list that ran.
   */
  async txn<const Success extends readonly Op[] = [], const Failure extends readonly Op[] = []>(
    txn: Txn<Success, Failure>,
    options: WriteOptions = {},
  ): Promise<TxnResult<Success, Failure>> {
    if (hasFence(options)) return fencedTxn(this, txn, options);
    const safety = isReadOnly(txn) ? "read" : "write";
    const request = this.#keys.txn(txnRequest(txn));
    const response = received(await this.#transport.unary(TXN, request, safety, options));
    this.#keys.stripTxn(response);
    return withResults<Success, Failure>(response);
  }

  /**
   * Drops the past revisions below `revision`.
   * @param options physical: resolve only when the space is free again
   */
  async compact(
    revision: number,
    options: { readonly physical?: boolean } & CallOptions = {},
  ): Promise<CompactResponse> {
    const request = { revision, physical: options.physical ?? false };
    return received(await this.#transport.unary(COMPACT, request, "write", options));
  }

  /** @internal The condition, such that it names the same key in a transaction of any namespace. */
  anchored(comparison: Comparison): Comparison {
    return this.#keys.anchored(comparison);
  }

  /** Sends a single write as a transaction, which can have the fence as its condition. */
  async #fenced<Result>(write: Op, options: WriteOptions): Promise<Result> {
    const { header, results } = await fencedTxn(this, { success: [write] }, options);
    return { ...(results[0] as Result), header };
  }

  #found(response: etcdserverpb.RangeResponse): GetResponse {
    const found = received(response);
    this.#keys.strip(found.kvs);
    return found;
  }
}
