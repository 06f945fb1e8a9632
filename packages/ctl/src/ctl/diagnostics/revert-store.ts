import { bytesToLatin1, latin1ToBytes, prefixEnd } from "@kvorum/base";
import type { KeySpan, PageReader, RevertStore, StoredKey } from "@kvorum/base/keyspace";
import { type Client, ClientError, compare, type KeyValue, op } from "@kvorum/client";

/** A larger page is refused unread and asked for in parts, which bounds the memory of a read. */
export const PAGE_BYTES_MAX = 64 * 1024 * 1024;

type Timeout = { readonly timeoutMs: number };

/** The requests of a revert. They are all etcd's, so it works against etcd too. */
export function revertStore(client: Client, timeout: Timeout): RevertStore {
  const { kv, lease } = client;
  return {
    read: pageReader(client, timeout),
    async write(writes) {
      const keys = writes.map(({ key }) => latin1ToBytes(key));
      const txn = {
        compare: writes.map((write, i) => compare.modRevision(keys[i]!, "=", write.modRevision)),
        success: writes.map(({ old }, i) =>
          old ? op.put(keys[i]!, old.value, { lease: old.lease }) : op.delete(keys[i]!),
        ),
        failure: keys.map((key) => op.get(key)),
      };
      try {
        const result = await kv.txn(txn, timeout);
        if (result.succeeded) return { kind: "written", revision: result.header.revision };
        const present = result.results.map(({ kvs: [pair] }) => pair && storedKey(pair));
        return { kind: "changed", present };
      } catch (error) {
        if (isTooLarge(error)) return { kind: "too-large" };
        if (isRefusal(error, "leaseNotFound")) return { kind: "lease-not-found" };
        throw error;
      }
    },
    async acceptsOps(key, count) {
      const one = compare.modRevision(latin1ToBytes(key), "=", 0);
      try {
        await kv.txn({ compare: Array.from({ length: count }, () => one) }, timeout);
        return true;
      } catch (error) {
        if (isTooLarge(error)) return false;
        throw error;
      }
    },
    hasLease: async (id) => (await lease.timeToLive(id, timeout)).TTL >= 0,
  };
}

export function pageReader(
  { kv }: Client,
  timeout: Timeout,
): PageReader<StoredKey & Pick<KeyValue, "createRevision" | "version">> {
  return async ({ start, end, revision, limit }) => {
    try {
      const options = { rangeEnd: latin1ToBytes(end), revision, limit, ...timeout };
      const { kvs, more } = await kv.get(latin1ToBytes(start), options);
      return { keys: kvs.map(storedKey), more };
    } catch (error) {
      if (limit > 1 && isTooLarge(error)) return "too-large";
      throw error;
    }
  };
}

/** One key, or all keys that begin with it. */
export function spanOf(key: Uint8Array, { prefix }: { readonly prefix: boolean }): KeySpan {
  const start = bytesToLatin1(key);
  return { start: start || "\0", end: prefix ? bytesToLatin1(prefixEnd(key)) : `${start}\0` };
}

/** The cluster's revision now, by a read that needs no permission beyond `span`. */
export async function currentRevision({ kv }: Client, span: KeySpan, timeout: Timeout) {
  const { header } = await kv.get(latin1ToBytes(span.start), { countOnly: true, ...timeout });
  return header.revision;
}

export function isRefusal(error: unknown, name: ClientError["refusal"]): boolean {
  return error instanceof ClientError && error.refusal === name;
}

function storedKey(pair: KeyValue) {
  return { ...pair, key: bytesToLatin1(pair.key) };
}

function isTooLarge(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false;
  if (error.refusal === "tooManyOps" || error.refusal === "requestTooLarge") return true;
  // gRPC's own limits, at either end. NOSPACE has the same code.
  return error.code === "RESOURCE_EXHAUSTED" && /larger than|too large/.test(error.message);
}
