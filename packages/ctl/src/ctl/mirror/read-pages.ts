import type { Client, GetResponse } from "@kvorum/client";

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
 * Yields the keys in order, all at one revision. A wrong endpoint fails at once; after a first
 * response it waits for the cluster, until `signal` fires.
 * @throws ClientError
 */
export async function* readPages(
  { client, prefix }: Side,
  options: PageOptions,
): AsyncGenerator<GetResponse, void, undefined> {
  await client.kv.get(prefix.length === 0 ? FIRST_KEY : prefix, { keysOnly: true });
  yield* client.kv.pages(prefix, { ...options, timeoutMs: Number.POSITIVE_INFINITY });
}
