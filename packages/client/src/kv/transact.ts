import { bytesToLatin1, lastingCopy } from "@kvorum/base";
import { ClientError } from "../client-error.ts";
import { refuseFence } from "../fence.ts";
import { limits } from "../limits.ts";
import { backOff } from "../retry/back-off.ts";
import { Deadline } from "../retry/deadline.ts";
import { takeFence, type WriteOptions, withLimitNamed } from "./fenced-txn.ts";
import type { Kv } from "./kv.ts";
import { type Bytes, type PutOptions, readJson, toBytes, writeJson } from "./ops.ts";
import { ReadSet } from "./read-set.ts";
import { type Comparison, op } from "./txn.ts";

/** `timeoutMs` and `signal` hold for the whole call, with all its attempts. */
export type TransactOptions = WriteOptions;

/** As for any put, a key without either option loses its lease. */
export type LeaseOptions = Pick<PutOptions, "lease" | "ignoreLease">;

/** One attempt of `Kv.transact`. Reads see its own writes, which are sent when the attempt ends. */
export interface Transaction {
  /** Resolves to undefined if the key does not exist. Concurrent reads share requests. */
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
  decide: Decide<Result>,
  given: TransactOptions,
): Promise<{ readonly result: Result; readonly revision: number }> {
  const { owner, options } = takeFence(given);
  const deadline = new Deadline(options);
  for (let conflicts = 0; ; conflicts++) {
    const outcome = await new Attempt(kv, deadline).run(decide, owner);
    if (outcome !== undefined) return outcome;
    // Rivals that all tried again at once would conflict again, and all but one would fail.
    const waitMs = Math.random() * Math.min(limits.conflictWaitMsMax, 2 ** conflicts);
    await deadline.bound(() => backOff(waitMs));
  }
}

type Decide<Result> = (transaction: Transaction) => Result | Promise<Result>;

interface Write {
  readonly key: Buffer;
  /** Undefined deletes the key. */
  readonly value: Buffer | undefined;
  readonly options: LeaseOptions;
}

class Attempt implements Transaction {
  readonly #kv: Kv;
  readonly #deadline: Deadline;
  readonly #reads: ReadSet;
  /** By key, in Latin-1. */
  readonly #writes = new Map<string, Write>();
  readonly #outdated = Promise.withResolvers<undefined>();
  #hasReturned = false;

  constructor(kv: Kv, deadline: Deadline) {
    this.#kv = kv;
    this.#deadline = deadline;
    this.#reads = new ReadSet(kv, deadline, () => this.#outdated.resolve(undefined));
  }

  /** @returns undefined after a conflict */
  async run<Result>(decide: Decide<Result>, owner: Comparison | undefined) {
    const decided = await this.#deadline.bound(() =>
      Promise.race([this.#decide(decide), this.#outdated.promise]),
    );
    if (decided === undefined) return undefined;
    const revision = await this.#commit(decided.unchanged, owner);
    return revision === undefined ? undefined : { result: decided.result, revision };
  }

  get(key: Bytes): Promise<Buffer | undefined> {
    // The caller may change the value, and read the key again.
    return handled(this.#read(key, ({ value }) => lastingCopy(value)));
  }

  getJson<Value>(key: Bytes): Promise<Value | undefined> {
    return handled(this.#read(key, readJson<Value>));
  }

  put(given: Bytes, value: Bytes, options: LeaseOptions = {}): void {
    refuseFence(options);
    const { key, name } = this.#named(given);
    // The lease to keep is that of this attempt's earlier write, if there is one.
    const kept = options.ignoreLease ? this.#writes.get(name)?.options : undefined;
    const copy = lastingCopy(toBytes(value));
    this.#writes.set(name, { key, value: copy, options: kept ?? { ...options } });
  }

  putJson(key: Bytes, value: unknown, options?: LeaseOptions): void {
    this.put(key, writeJson(value), options);
  }

  delete(given: Bytes, options?: never): void {
    refuseFence(options);
    const { key, name } = this.#named(given);
    this.#writes.set(name, { key, value: undefined, options: {} });
  }

  async #decide<Result>(decide: Decide<Result>) {
    let result: Result;
    try {
      result = await decide(this);
    } finally {
      this.#hasReturned = true;
    }
    return { result, unchanged: await this.#reads.conditions() };
  }

  /** @returns the revision, or undefined if a key has changed */
  async #commit(unchanged: Comparison[], owner: Comparison | undefined) {
    const { options } = this.#deadline;
    const fenced = owner === undefined ? options : { ...options, fence: { owner } };
    const success = [...this.#writes.values()].map(({ key, value, options }) =>
      value === undefined ? op.delete(key) : op.put(key, value, options),
    );
    if (success.length === 0 && unchanged.length > 0) {
      // A fence that holds now also held at the revision of the reads.
      if (owner !== undefined) await this.#kv.txn({}, fenced);
      return this.#reads.revision;
    }
    try {
      const { succeeded, header } = await this.#kv.txn({ compare: unchanged, success }, fenced);
      return succeeded ? header.revision : undefined;
    } catch (error) {
      const conditions = unchanged.length + (owner === undefined ? 0 : 1);
      const counted = `${conditions} conditions, for its reads and any fence`;
      throw withLimitNamed(error, `this transaction has ${counted}, and ${success.length} writes`);
    }
  }

  async #read<Value>(given: Bytes, convert: (pair: { key: Buffer; value: Buffer }) => Value) {
    const { key, name } = this.#named(given);
    const value = (this.#writes.get(name) ?? (await this.#reads.get(key)))?.value;
    return value && convert({ key, value });
  }

  #named(given: Bytes): { readonly key: Buffer; readonly name: string } {
    if (this.#hasReturned) {
      const text = "the transaction has ended: await all its reads before its function returns";
      throw new ClientError("FAILED_PRECONDITION", text);
    }
    const key = lastingCopy(toBytes(given));
    return { key, name: bytesToLatin1(key) };
  }
}

/**
 * A function may begin several reads and await them in turn, so it may never reach one that has
 * failed. That must not end the process. A failed request fails the transaction in any case.
 */
function handled<Value>(read: Promise<Value>): Promise<Value> {
  read.catch(() => undefined);
  return read;
}
