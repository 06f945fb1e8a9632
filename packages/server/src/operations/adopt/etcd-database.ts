import { BUCKETS, type View } from "@kvorum/backends";
import { type BoltFile, readBoltFile } from "@kvorum/backends/boltfile";
import { scanWithoutDigest } from "@kvorum/backends/digest";
import type { File, FileSystem } from "@kvorum/base";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { etcdDatabasePath } from "../../data-dir/foreign-data.ts";
import { countableRevisionOf } from "../../data-dir/snapshot/import-bolt.ts";
import { receivedDatabasePath } from "../../data-dir/stores/received-marks.ts";
import { readValidSnapshots } from "../../data-dir/wal/read-wal.ts";
import { readStoreState, type StoreState } from "./store-state.ts";

/** A bbolt file of etcd, open for reading. Its owner closes `file`. */
export interface EtcdDatabase extends StoreState {
  readonly file: File;
  readonly bolt: BoltFile;
  /** Buckets that etcd 3.7 doesn't have. */
  readonly unknownBuckets: readonly string[];
}

/**
 * Opens the database that etcd's next start would use. That is a leader's snapshot if etcd ended
 * between logging it and renaming it to snap/db. Source: etcd's RecoverSnapshotBackend.
 * @throws BackendError "FORMAT"; as `readValidSnapshots`
 */
export async function openEtcdDatabase(fs: FileSystem, paths: DataDirPaths): Promise<EtcdDatabase> {
  const own = await openDatabase(fs, etcdDatabasePath(paths));
  let isUsed = false;
  try {
    const { index } = own.position;
    const snapshots = await readValidSnapshots(fs, paths.walDirectory, index);
    const newest = Math.max(0, ...snapshots.map((snapshot) => snapshot.index));
    const received = receivedDatabasePath(paths, newest);
    isUsed = newest <= index || (await fs.stat(received)) === undefined;
    return isUsed ? own : await openDatabase(fs, received);
  } finally {
    if (!isUsed) await own.file.close();
  }
}

async function openDatabase(fs: FileSystem, path: string): Promise<EtcdDatabase> {
  const file = await fs.open(path, "read");
  try {
    const bolt = await readBoltFile(file);
    const known: readonly string[] = BUCKETS;
    const unknownBuckets = bolt.buckets.filter((name) => !known.includes(name));
    return { file, bolt, unknownBuckets, ...(await readStoreState(bolt)) };
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** A view of a bbolt file. Its scans refuse a revision that Kvorum can't count. */
export function viewOfBolt(bolt: BoltFile): View {
  // A snapshot that an earlier release has made of a stopped store may include its digest.
  const scan = scanWithoutDigest(bolt);
  return {
    async *scan(bucket) {
      for await (const batch of scan(bucket)) {
        if (bucket === "key") countableRevisionOf(batch);
        yield batch;
      }
    },
    close: async () => {},
  };
}
