import { bytesToLatin1, lastingCopy } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { Status } from "@kvorum/grpc/wire";
import { ClientError, statusError } from "../client-error.js";
import type { CallOptions } from "../client-options.js";
import { limits } from "../limits.js";
import type { KeyValue } from "../responses.js";
import type { Kv } from "./kv.js";
import { type Bytes, type PutOptions, readJson, toBytes, writeJson, wrongType } from "./ops.js";
import { type Comparison, compare, op } from "./txn.js";

export interface TransactOptions extends CallOptions {
  /** A lock or a leadership. The transaction commits only while that is still held. */
  readonly fence?: { readonly owner: Comparison } | undefined;
}

/** As for any put, a key without either option loses its lease. */
export type LeaseOptions = Pick<PutOptions, "lease" | "ignoreLease">;

/** One attempt of `Kv.transact`. Reads see its own writes, which are sent when the attempt ends. */
export interface Transaction {
  /** Resolves to undefined if the key does not exist. Concurrent reads share one request. */
  get(key: Bytes): Promise<Buffer | undefined>;
  /** @throws ClientError "DATA_LOSS" if the value is not valid JSON */
  getJson<Value = unknown>(key: Bytes): Promise<Value | undefined>;
  put(key: Bytes, value: Bytes, options?: LeaseOptions): void;
  /** @throws ClientError "INVALID_ARGUMENT" if JSON can't encode the value */
  putJson(key: Bytes, value: unknown, options?: LeaseOptions): void;
  delete(key: Bytes): void;
}

/**
 * See `Kv.transact`. The counterpart of concurrency.STM, with serializable isolation.
 * @returns the result of `decide`, and the revision at which it held
 */
export async function transact<Result>(
  kv: Kv,
  decide: (transaction: Transaction) => Result | Promise<Result>,
  { fence, ...options }: TransactOptions,
): Promise<{ readonly result: Result; readonly revision: number }> {
  if (fence !== undefined && fence?.owner === undefined) {
    throw wrongType("the fence", fence, "a lock or a leadership");
  }
  const fences = fence === undefined ? [] : [fence.owner];
  for (let conflicts = 0; ; conflicts++) {
    const attempt = new Attempt(kv, options);
    try {
      const result = await decide(attempt);
      const revision = await attempt.commit(fences);
      if (revision !== undefined) return { result, revision };
    } catch (error) {
      if (!attempt.isOutdated) throw error;
    } finally {
      attempt.isOver = true;
    }
    if (fences.length > 0 && !(await kv.txn({ compare: fences }, options)).succeeded) {
      throw statusError(Status.ABORTED, "the lock or leadership is lost, so nothing was written");
    }
    // Rivals that all tried again at once would conflict again, and all but one would fail.
    const waitMs = Math.random() * Math.min(limits.conflictWaitMsMax, 2 ** conflicts);
    await new Promise<void>((resolve) => nodeClock.after(waitMs, resolve));
  }
}

interface Read {
  readonly key: Buffer;
  readonly pair: Promise<KeyValue | undefined>;
}

interface Write {
  readonly key: Buffer;
  /** Undefined deletes the key. */
  readonly value: Buffer | undefined;
  readonly options: LeaseOptions;
}

interface Batch {
  readonly keys: Buffer[];
  readonly pairs: Promise<(KeyValue | undefined)[]>;
}

class Attempt implements Transaction {
  /** Its revision was compacted between two reads, so only a new attempt can go on. */
  isOutdated = false;
  isOver = false;
  readonly #kv: Kv;
  readonly #options: CallOptions;
  /** Both maps are by key, in Latin-1. */
  readonly #reads = new Map<string, Read>();
  readonly #writes = new Map<string, Write>();
  /** The revision of all reads; 0 until the first has its response. */
  #revision = 0;
  /** The reads that are yet to be sent. */
  #batch: Batch | undefined;
  #lastRequest: Promise<unknown> = Promise.resolve();

  constructor(kv: Kv, options: CallOptions) {
    this.#kv = kv;
    this.#options = options;
  }

  async get(given: Bytes): Promise<Buffer | undefined> {
    const { key, name } = this.#named(given);
    const written = this.#writes.get(name);
    if (written === undefined && !this.#reads.has(name)) this.#reads.set(name, this.#read(key));
    const value = (written ?? (await this.#reads.get(name)!.pair))?.value;
    // The caller may change it, and read the key again.
    return value && lastingCopy(value);
  }

  async getJson<Value>(given: Bytes): Promise<Value | undefined> {
    const { key } = this.#named(given);
    const value = await this.get(key);
    return value && readJson<Value>({ key, value });
  }

  put(given: Bytes, value: Bytes, options: LeaseOptions = {}): void {
    const { key, name } = this.#named(given);
    // The lease to keep is that of this attempt's earlier write, if there is one.
    const kept = options.ignoreLease ? this.#writes.get(name)?.options : undefined;
    const copy = lastingCopy(toBytes(value));
    this.#writes.set(name, { key, value: copy, options: kept ?? { ...options } });
  }

  putJson(key: Bytes, value: unknown, options?: LeaseOptions): void {
    this.put(key, writeJson(value), options);
  }

  delete(given: Bytes): void {
    const { key, name } = this.#named(given);
    this.#writes.set(name, { key, value: undefined, options: {} });
  }

  /** @returns the revision, or undefined if a condition has failed */
  async commit(fences: readonly Comparison[]): Promise<number | undefined> {
    this.isOver = true;
    const unchanged = await Promise.all(
      [...this.#reads.values()].map(async ({ key, pair }) =>
        compare.modRevision(key, "=", (await pair)?.modRevision ?? 0),
      ),
    );
    const success = [...this.#writes.values()].map(({ key, value, options }) =>
      value === undefined ? op.delete(key) : op.put(key, value, options),
    );
    if (success.length + fences.length === 0 && this.#revision > 0) return this.#revision;
    const txn = { compare: [...fences, ...unchanged], success };
    const { succeeded, header } = await this.#kv.txn(txn, this.#options);
    return succeeded ? header.revision : undefined;
  }

  #named(given: Bytes): { readonly key: Buffer; readonly name: string } {
    if (this.isOver) {
      const text = "the transaction has ended: await all its reads before its function returns";
      throw new ClientError("FAILED_PRECONDITION", text);
    }
    const key = lastingCopy(toBytes(given));
    return { key, name: bytesToLatin1(key) };
  }

  /** One request is in flight at a time, since the first chooses the revision for all others. */
  #read(key: Buffer): Read {
    if (this.#batch === undefined) {
      const keys: Buffer[] = [];
      const pairs = this.#lastRequest.then(() => this.#send(keys));
      this.#batch = { keys, pairs };
      this.#lastRequest = pairs;
    }
    const at = this.#batch.keys.push(key) - 1;
    return { key, pair: this.#batch.pairs.then((pairs) => pairs[at]) };
  }

  async #send(keys: readonly Buffer[]): Promise<(KeyValue | undefined)[]> {
    this.#batch = undefined;
    const success = keys.map((key) => op.get(key, { revision: this.#revision }));
    try {
      const { header, results } = await this.#kv.txn({ success }, this.#options);
      this.#revision ||= header.revision;
      return results.map(({ kvs }) => kvs[0]);
    } catch (error) {
      this.isOutdated = error instanceof ClientError && error.refusal === "compacted";
      throw error;
    }
  }
}
