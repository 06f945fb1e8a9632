import type { RevertStore, RevertWrite, StoredKey } from "@kvorum/base/keyspace";
import { arrayOfBytes, type Bytes, binaryOf, bytesToBase64 } from "../api/bytes.ts";
import { callErrorOf, isLeaseNotFound } from "../api/call-error.ts";
import { type CallOptions, type Gateway, LONG_TIMEOUT_MS } from "../api/gateway.ts";
import type {
  Compare,
  RangeResponse,
  RequestOp,
  TxnResponse,
  WireKeyValue,
} from "../api/messages.ts";
import { keyValueOf } from "../api/store.ts";
import { hasLease } from "../leases/leases.ts";

/**
 * The requests of a revert, over the JSON API. They are all etcd's.
 * @param options for reads only: a write is never cancelled, so that its outcome is known
 */
export function revertStore(gateway: Pick<Gateway, "call">, options: CallOptions): RevertStore {
  return {
    async read({ start, end, revision, limit }) {
      const range = { key: bytesToBase64(start), range_end: bytesToBase64(end) };
      const request = { ...range, revision: String(revision), limit: String(limit) };
      // A page may hold many large values, and the user can stop the revert.
      const patient = { ...options, timeoutMs: LONG_TIMEOUT_MS };
      try {
        const { kvs = [], more } = await gateway.call<RangeResponse>("kv/range", request, patient);
        return { keys: kvs.map(storedKeyOf), more: more === true };
      } catch (error) {
        if (limit > 1 && isTooLarge(error)) return "too-large";
        throw error;
      }
    },
    async write(writes) {
      try {
        const {
          succeeded,
          header,
          responses = [],
        } = await gateway.call<TxnResponse>("kv/txn", {
          compare: writes.map(compareOf),
          success: writes.map(operationOf),
          failure: writes.map(({ key }) => ({ request_range: { key: bytesToBase64(key) } })),
        });
        if (succeeded === true) return { kind: "written", revision: Number(header?.revision) };
        const found = responses.map(({ response_range }) => response_range?.kvs?.[0]);
        return { kind: "changed", present: found.map((kv) => kv && storedKeyOf(kv)) };
      } catch (error) {
        if (isTooLarge(error)) return { kind: "too-large" };
        if (isLeaseNotFound(error)) return { kind: "lease-not-found" };
        throw error;
      }
    },
    async acceptsOps(key, count) {
      const compare = Array.from({ length: count }, () => compareOf({ key, modRevision: 0 }));
      try {
        await gateway.call("kv/txn", { compare }, options);
        return true;
      } catch (error) {
        if (isTooLarge(error)) return false;
        throw error;
      }
    },
    hasLease: (id) => hasLease(gateway, String(id), options),
  };
}

/**
 * The oldest revision that can be read. A watch from before it is the only request with which etcd
 * tells that to any user who may read `key`.
 * @returns undefined if nothing has been compacted
 */
export async function compactedRevision(
  gateway: Pick<Gateway, "call" | "watch">,
  key: Bytes,
  signal: AbortSignal,
): Promise<number | undefined> {
  const range = { key: bytesToBase64(key), range_end: "" };
  // A watch that is not refused would stay open.
  try {
    await gateway.call("kv/range", { ...range, revision: "1", count_only: true }, { signal });
    return undefined;
  } catch (error) {
    if (!/has been compacted/.test(callErrorOf(error).message)) throw error;
  }
  for await (const response of gateway.watch({ ...range, start_revision: "1" }, { signal })) {
    if (response.compact_revision !== undefined) return Number(response.compact_revision);
  }
  return undefined;
}

function compareOf({ key, modRevision }: Omit<RevertWrite, "old">): Compare {
  return {
    key: bytesToBase64(key),
    target: "MOD",
    result: "EQUAL",
    mod_revision: `${modRevision}`,
  };
}

function operationOf(write: RevertWrite): RequestOp {
  const key = bytesToBase64(write.key);
  if (write.old === undefined) return { request_delete_range: { key } };
  const { value, lease } = write.old;
  return { request_put: { key, value: bytesToBase64(binaryOf(value)), lease: String(lease) } };
}

function storedKeyOf(wire: WireKeyValue): StoredKey {
  const { key, value, modRevision, lease } = keyValueOf(wire);
  return { key, modRevision, value: arrayOfBytes(value), lease: BigInt(lease) };
}

function isTooLarge(error: unknown): boolean {
  return /too many operations|too large|larger than|too long/.test(callErrorOf(error).message);
}
