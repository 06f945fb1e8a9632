import { prefixEnd } from "@kvorum/base";
import type { Client, GetResponse } from "@kvorum/client";

/** Keys that one request reads; as etcd's client/v3/mirror. */
const PAGE_KEYS = 1_000;

const FIRST_KEY = Buffer.from([0]);

/** The keys of one cluster that a mirror concerns. */
export interface Side {
  readonly client: Client;
  readonly prefix: Buffer;
}

interface PageOptions {
  /** By default that of the first page. */
  readonly revision?: number;
  readonly keysOnly?: boolean;
  readonly signal: AbortSignal;
}

/**
 * Yields the keys in order, all at one revision. A wrong endpoint fails at once; after the first
 * page it waits for the cluster, until `signal` fires.
 * @throws ClientError
 */
export async function* readPages(
  { client, prefix }: Side,
  { revision = 0, keysOnly = false, signal }: PageOptions,
): AsyncGenerator<GetResponse, void, undefined> {
  const isAll = prefix.length === 0;
  const range = { rangeEnd: isAll ? FIRST_KEY : prefixEnd(prefix), limit: PAGE_KEYS, keysOnly };
  let page = await client.kv.get(isAll ? FIRST_KEY : prefix, { ...range, revision });
  const rest = { revision: revision || page.header.revision, signal, timeoutMs: Infinity };
  for (;;) {
    yield page;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return;
    page = await client.kv.get(Buffer.concat([last.key, FIRST_KEY]), { ...range, ...rest });
  }
}
