import type { RocksDatabase } from "@harperfast/rocksdb-js";
import type { BackendStat } from "@kvorum/backends/define";
import type { Database } from "./database.ts";

/**
 * Tables, blob files and memtables. Files that only a scan still holds after a compaction are left
 * out: with them a store would seem twice as large.
 */
const SIZES = ["live-sst-files-size", "live-blob-file-size", "cur-size-all-mem-tables"];
const GARBAGE = "live-blob-file-garbage-size";

/** The store's size, with an estimate of the bytes in use. */
export function sizeOf(database: Database): BackendStat {
  const { sizeBytes, sizeInUseBytes } = countedSizeOf(database);
  return { sizeBytes, sizeInUseBytes: sizeInUseBytes - Math.round(uncountedOf(database.key)) };
}

/** All is in use but what RocksDB has counted as deleted. */
export function countedSizeOf(database: Database): BackendStat {
  let sizeBytes = 0;
  for (const family of Object.values(database)) {
    for (const name of SIZES) sizeBytes += numberOf(family, name);
  }
  return { sizeBytes, sizeInUseBytes: sizeBytes - numberOf(database.key, GARBAGE) };
}

/**
 * The bytes of deleted values that RocksDB has not counted yet. It counts one only when a
 * compaction merges the deletion with its value. Until then, deletions are records in the tables:
 *
 *     records = values that are there + values that were deleted + as many deletions
 */
function uncountedOf(family: RocksDatabase): number {
  const tables = family.getDBProperty("rocksdb.aggregated-table-properties") ?? "";
  const [, records = 0, deletions = 0] = /# entries=(\d+); # deletions=(\d+)/.exec(tables) ?? [];
  const values = Math.max(Number(records) - Number(deletions), 1);
  const others = numberOf(family, "live-blob-file-size") - numberOf(family, GARBAGE);
  return Math.min(Number(deletions) / values, 1) * others;
}

function numberOf(family: RocksDatabase, name: string): number {
  return family.getDBIntProperty(`rocksdb.${name}`) ?? 0;
}
