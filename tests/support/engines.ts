import { loadLibrary } from "../../packages/rocksdb/src/library.ts";

/**
 * The engines that keep their data on disk, for the tests of kills, power losses and equality with
 * etcd. RocksDB is among them if its library is installed. KVORUM_TEST_ENGINES=lmdb,rocksdb names them
 * instead; an engine that it names and that doesn't load fails the test.
 */
export function diskEngines(): string[] {
  const named = process.env.KVORUM_TEST_ENGINES;
  if (named) return named.split(",");
  const engines = ["lmdb", "leveldb", "sqlite"];
  try {
    loadLibrary();
    return [...engines, "rocksdb"];
  } catch (error) {
    console.log(`skipped: rocksdb: ${error}`);
    return engines;
  }
}
