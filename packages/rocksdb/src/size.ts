import type { RocksDatabase } from "@harperfast/rocksdb-js";
import type { BackendStat } from "@kvorum/backends/define";
import type { Database } from "./database.js";

/**
 * Tables, values beside them, and what is still in memory and in the log. Not the files that a scan
 * holds after a compaction has replaced them: with these a store would seem twice as large.
 */
const SIZES = ["live-sst-files-size", "live-blob-file-size", "cur-size-all-mem-tables"];
const GARBAGE = "live-blob-file-garbage-size";

/** With an estimate of what is in use. */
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
 * What other deleted values occupy. RocksDB counts them when a deletion meets its value in a compaction,
 * which may be late; until then the deletions are records of the tables:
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
