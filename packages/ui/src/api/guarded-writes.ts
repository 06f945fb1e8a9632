import { type Bytes, bytesToBase64 } from "./bytes.js";
import type { Gateway } from "./gateway.js";
import type { Compare, RequestOp, TxnResponse } from "./messages.js";
import { type KeyValue, keyValueOf } from "./store.js";

/** The result of a write: done, or rejected because the key has changed since it was read. */
export type WriteResult =
  | { readonly isDone: true; readonly revision: number }
  | { readonly isDone: false; readonly current: KeyValue | undefined };

export interface PutRequest {
  readonly key: Bytes;
  readonly value: Bytes;
  /** What the writer saw; undefined: no such key. */
  readonly seen: KeyValue | undefined;
  /** The key's TTL in seconds. With 0, a new key never expires and an old one keeps its lease. */
  readonly ttlSeconds?: number;
  /** The id of an existing lease for the key, unless `ttlSeconds` asks for a new one; "0": none. */
  readonly lease?: string;
}

/** Writes that never overwrite an unseen change: each compares the key with what its writer saw. */
export class GuardedWrites {
  readonly #gateway: Pick<Gateway, "call">;

  constructor(gateway: Pick<Gateway, "call">) {
    this.#gateway = gateway;
  }

  async put({
    key,
    value,
    seen,
    ttlSeconds = 0,
    lease: given = "0",
  }: PutRequest): Promise<WriteResult> {
    const granted = ttlSeconds > 0 ? await this.#grant(ttlSeconds) : undefined;
    const lease = granted ?? given;
    const put = { key: bytesToBase64(key), value: bytesToBase64(value) };
    const withLease =
      lease !== "0" ? { ...put, lease } : { ...put, ...(seen && { ignore_lease: true }) };
    const result = await this.#write(key, seen, { request_put: withLease });
    if (!result.isDone && granted !== undefined)
      await this.#gateway.call("lease/revoke", { ID: granted });
    return result;
  }

  delete(seen: KeyValue): Promise<WriteResult> {
    return this.#write(seen.key, seen, { request_delete_range: { key: bytesToBase64(seen.key) } });
  }

  async #write(key: Bytes, seen: KeyValue | undefined, write: RequestOp): Promise<WriteResult> {
    const base64 = bytesToBase64(key);
    const compare: Compare =
      seen === undefined
        ? { key: base64, target: "CREATE", result: "EQUAL", create_revision: "0" }
        : { key: base64, target: "MOD", result: "EQUAL", mod_revision: String(seen.modRevision) };
    const answer = await this.#gateway.call<TxnResponse>("kv/txn", {
      compare: [compare],
      success: [write],
      failure: [{ request_range: { key: base64 } }],
    });
    if (answer.succeeded === true) {
      return { isDone: true, revision: Number(answer.header?.revision ?? 0) };
    }
    const found = answer.responses?.[0]?.response_range?.kvs?.[0];
    return { isDone: false, current: found === undefined ? undefined : keyValueOf(found) };
  }

  async #grant(seconds: number): Promise<string> {
    const { ID } = await this.#gateway.call<{ ID: string }>("lease/grant", {
      TTL: String(seconds),
    });
    return ID;
  }
}
