import { readBoltFile } from "@kvorum/backends/boltfile";
import { type File, utf8Text } from "@kvorum/base";
import { etcdVersion, majorMinor, minorOf } from "../../shared/config/version.ts";
import { StorageError } from "../storage-error.ts";

/** The record that holds a version, by bucket. */
const VERSION_KEYS = { meta: "storageVersion", cluster: "clusterVersion" } as const;

/**
 * Refuses the snapshot of a newer etcd. Its records may mean something else, and no member could
 * join a cluster of its version.
 * @throws StorageError "INVALID"
 */
export async function refuseNewer(file: File): Promise<void> {
  const bolt = await readBoltFile(file);
  for (const bucket of ["meta", "cluster"] as const) {
    if (!bolt.buckets.includes(bucket)) continue;
    for await (const { keys, values } of bolt.scan(bucket)) {
      const value = values[keys.findIndex((key) => utf8Text(key) === VERSION_KEYS[bucket])];
      const version = value === undefined ? "" : utf8Text(value);
      if (minorOf(version) <= minorOf(etcdVersion)) continue;
      const own = majorMinor(etcdVersion);
      throw new StorageError(
        "INVALID",
        `${file.path} has data of etcd ${JSON.stringify(version)}, but Kvorum takes them only up ` +
          `to ${own}. Run "etcdctl downgrade enable ${own}" in that cluster, or in one that its ` +
          "etcdutl has restored from this file, and save a new snapshot",
        { path: file.path },
      );
    }
  }
}
