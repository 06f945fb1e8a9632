import type { ClientOptions, KeyValue } from "@kvorum/client";
import type { DiscoveryKeyValue, DiscoveryKv } from "./discovery-kv.js";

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
