import { type Bytes, bytesToBase64 } from "./bytes.ts";
import { Code, callErrorOf } from "./call-error.ts";
import type { Gateway } from "./gateway.ts";
import type { Compare, RangeResponse, RequestOp, TxnResponse } from "./messages.ts";
import { type KeyValue, keyValueOf } from "./store.ts";

/** The result of a write: done, or rejected because the key has changed since it was read. */
export type WriteResult =
  | { readonly isDone: true; readonly revision: number; readonly lease: string }
  | { readonly isDone: false; readonly current: KeyValue | undefined };

export interface PutRequest {
  readonly key: Bytes;
  readonly value: Bytes;
  /** What the writer saw; undefined: no such key. */
  readonly seen: KeyValue | undefined;
  /** The TTL in seconds of a new lease for the key; 0: none is granted. */
  readonly ttlSeconds?: number;
  /** The id of an existing lease for the key, unless `ttlSeconds` asks for a new one; "0": none. */
  readonly lease?: string;
}

/** After these errors a write is no longer in flight. After a timeout it may still be applied. */
const REFUSALS: readonly number[] = [
  Code.invalidArgument,
  Code.permissionDenied,
  Code.resourceExhausted,
  Code.failedPrecondition,
];

/**
 * Writes that never overwrite an unseen change. Each first reads the key and compares it with what
 * its writer saw, because a revision may name another version after a restore. The transaction then
 * compares only the revision: with the old value in it, a large key would exceed the request limit.
 */
export class GuardedWrites {
  readonly #gateway: Pick<Gateway, "call">;

  constructor(gateway: Pick<Gateway, "call">) {
    this.#gateway = gateway;
  }

  async put({ key, value, seen, ttlSeconds = 0, lease = "0" }: PutRequest): Promise<WriteResult> {
    const current = await this.#read(key);
    if (!isSameVersion(current, seen)) return { isDone: false, current };
    const putWith = async (id: string): Promise<WriteResult> => {
      const put = { key: bytesToBase64(key), value: bytesToBase64(value) };
      // Naming a lease needs the permission to write all its keys, and keeping one doesn't.
      const leased = id === "0" ? {} : id === seen?.lease ? { ignore_lease: true } : { lease: id };
      const result = await this.#write(key, seen, { request_put: { ...put, ...leased } });
      return result.isDone ? { ...result, lease: id } : result;
    };
    if (ttlSeconds === 0) return putWith(lease);
    const granted = await this.#grant(ttlSeconds);
    try {
      const result = await putWith(granted);
      if (!result.isDone) await this.#revokeUnused(granted, key);
      return result;
    } catch (error) {
      if (REFUSALS.includes(callErrorOf(error).code)) await this.#revokeUnused(granted, key);
      throw error;
    }
  }

  async delete(seen: KeyValue): Promise<WriteResult> {
    const current = await this.#read(seen.key);
    if (!isSameVersion(current, seen)) return { isDone: false, current };
    return this.#write(seen.key, seen, { request_delete_range: { key: bytesToBase64(seen.key) } });
  }

  async #read(key: Bytes): Promise<KeyValue | undefined> {
    const request = { key: bytesToBase64(key) };
    const { kvs } = await this.#gateway.call<RangeResponse>("kv/range", request);
    return kvs?.[0] && keyValueOf(kvs[0]);
  }

  async #write(key: Bytes, seen: KeyValue | undefined, write: RequestOp): Promise<WriteResult> {
    const base64 = bytesToBase64(key);
    const compare: Compare =
      seen === undefined
        ? { key: base64, target: "CREATE", result: "EQUAL", create_revision: "0" }
        : { key: base64, target: "MOD", result: "EQUAL", mod_revision: String(seen.modRevision) };
    const response = await this.#gateway.call<TxnResponse>("kv/txn", {
      compare: [compare],
      success: [write],
      failure: [{ request_range: { key: base64 } }],
    });
    if (response.succeeded === true) {
      return { isDone: true, revision: Number(response.header?.revision ?? 0), lease: "0" };
    }
    const found = response.responses?.[0]?.response_range?.kvs?.[0];
    return { isDone: false, current: found === undefined ? undefined : keyValueOf(found) };
  }

  async #grant(seconds: number): Promise<string> {
    const { ID } = await this.#gateway.call<{ ID: string }>("lease/grant", {
      TTL: String(seconds),
    });
    return ID;
  }

  async #revokeUnused(lease: string, key: Bytes): Promise<void> {
    try {
      // etcd stores the put that exceeds its quota, although it reports an error.
      if ((await this.#read(key))?.lease === lease) return;
      await this.#gateway.call("lease/revoke", { ID: lease });
    } catch {
      // The user needs the outcome of the write, and the lease expires by itself.
    }
  }
}

function isSameVersion(a: KeyValue | undefined, b: KeyValue | undefined): boolean {
  return a?.modRevision === b?.modRevision && a?.value === b?.value && a?.lease === b?.lease;
}
