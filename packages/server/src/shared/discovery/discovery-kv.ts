import type { ClientOptions, KeyValue } from "@kvorum/client";

/** One key of the discovery service. */
export interface DiscoveryKeyValue {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
}

/** The calls that discovery makes to another etcd. Every method throws on a time-out. */
export interface DiscoveryKv {
  get(key: string): Promise<DiscoveryKeyValue | undefined>;
  /** All keys that begin with `prefix`. */
  list(prefix: string): Promise<readonly DiscoveryKeyValue[]>;
  put(key: string, value: string): Promise<void>;
  close(): void;
}

/**
 * Connects to another etcd. The client's code is loaded only here, since most members never need
 * it.
 */
export async function openEtcdKv(options: ClientOptions): Promise<DiscoveryKv> {
  const { Client, ClientError } = await import("@kvorum/client");
  const client = new Client(options);
  const list = async (key: string, prefix: boolean) => {
    try {
      return (await client.kv.get(key, { prefix })).kvs.map(asText);
    } catch (error) {
      // Why no endpoint responded in time says more than that none did.
      const isLate = error instanceof ClientError && error.cause instanceof ClientError;
      throw isLate ? error.cause : error;
    }
  };
  return {
    get: async (key) => (await list(key, false))[0],
    list: (prefix) => list(prefix, true),
    async put(key, value) {
      await client.kv.put(key, value);
    },
    close: () => client.close(),
  };
}

function asText({ key, value, createRevision }: KeyValue): DiscoveryKeyValue {
  return { key: key.toString(), value: value.toString(), createRevision };
}
