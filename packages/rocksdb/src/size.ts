import type { RocksDatabase } from "@harperfast/rocksdb-js";
import type { BackendStat } from "@kvorum/backends/define";
import type { Database } from "./database.js";

/** Tables, values beside them, and what is still in memory and in the log. */
const SIZES = ["total-sst-files-size", "total-blob-file-size", "cur-size-all-mem-tables"];

export function sizeOf(database: Database): BackendStat {
  let sizeBytes = 0;
  for (const family of Object.values(database)) {
    for (const name of SIZES) sizeBytes += numberOf(family, name);
  }
  return { sizeBytes, sizeInUseBytes: sizeBytes - Math.round(unusedOf(database.key)) };
}

/**
 * What deleted values occupy. RocksDB counts them when a deletion meets its value in a compaction,
 * which may be late; until then the deletions are records of the tables:
 *
 *     records = values that are there + values that were deleted + as many deletions
 */
function unusedOf(family: RocksDatabase): number {
  const known = numberOf(family, "live-blob-file-garbage-size");
  const tables = family.getDBProperty("rocksdb.aggregated-table-properties") ?? "";
  const [, records = 0, deletions = 0] = /# entries=(\d+); # deletions=(\d+)/.exec(tables) ?? [];
  const values = Math.max(Number(records) - Number(deletions), 1);
  const others = numberOf(family, "total-blob-file-size") - known;
  return known + Math.min(Number(deletions) / values, 1) * others;
}

function numberOf(family: RocksDatabase, name: string): number {
  return family.getDBIntProperty(`rocksdb.${name}`) ?? 0;
}
