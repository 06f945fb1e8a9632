// The few records of a store that say where it stands: its Raft position, members and versions.
import type { Bucket, View } from "@kvorum/backends";
import { asBuffer } from "@kvorum/base";
import { type Position, readPosition, readStorageVersion } from "../../data-dir/stores/position.ts";
import { Cluster, type ClusterStore } from "../../shared/cluster/cluster.ts";

export interface StoreState {
  readonly position: Position;
  /** As `readStorageVersion` returns it. */
  readonly storageVersion: string;
  /** A copy: changes don't reach the store. */
  readonly cluster: Cluster;
}

const STATE_BUCKETS: readonly Bucket[] = ["cluster", "members", "members_removed", "meta"];

export async function readStoreState(view: Pick<View, "scan">): Promise<StoreState> {
  const store = await copyBuckets(view, STATE_BUCKETS);
  const cluster = new Cluster({ id: 0n, store });
  await cluster.load();
  const { get } = store;
  return { position: readPosition(get), storageVersion: readStorageVersion(get), cluster };
}

/** A copy in memory of some small buckets. */
export async function copyBuckets(
  view: Pick<View, "scan">,
  buckets: readonly Bucket[],
): Promise<ClusterStore> {
  const store = storeInMemory();
  for (const bucket of buckets) {
    for await (const { keys, values } of view.scan(bucket)) {
      for (const [i, key] of keys.entries()) store.put(bucket, key, values[i]!);
    }
  }
  return store;
}

/** A cluster without members, to replay conf changes on. */
export function emptyCluster(): Cluster {
  return new Cluster({ id: 0n, store: storeInMemory() });
}

function storeInMemory(): ClusterStore {
  const records = new Map<string, readonly [Uint8Array, Uint8Array]>();
  const nameOf = (bucket: Bucket, key: Uint8Array) => `${bucket}/${asBuffer(key).toString("hex")}`;
  return {
    get: (bucket, key) => records.get(nameOf(bucket, key))?.[1],
    put: (bucket, key, value) =>
      void records.set(nameOf(bucket, key), [Buffer.from(key), Buffer.from(value)]),
    delete: (bucket, key) => void records.delete(nameOf(bucket, key)),
    entries: async (bucket) =>
      [...records].filter(([name]) => name.startsWith(`${bucket}/`)).map(([, record]) => record),
  };
}
