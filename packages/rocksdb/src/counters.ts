import type { EngineCounters } from "@kvorum/backends/define";
import type { Database } from "./database.ts";

/** RocksDB's default number of levels. */
const LEVELS = 7;

/** RocksDB's tickers, which cover all buckets, and the state of the bucket with the revisions. */
export function countersOf({ key }: Database, writeBufferBytes: number): EngineCounters {
  const ticker = (name: string): number => key.getStat(`rocksdb.${name}`) ?? 0;
  const property = (name: string): number => Number(key.getDBProperty(`rocksdb.${name}`) ?? 0);
  const levels = Array.from({ length: LEVELS }, (_, level) => [
    `level_${level}_files`,
    property(`num-files-at-level${level}`),
  ]);
  return {
    cache_hits_total: ticker("block.cache.hit"),
    cache_misses_total: ticker("block.cache.miss"),
    memtable_hits_total: ticker("memtable.hit"),
    blob_read_bytes_total: ticker("blobdb.blob.file.bytes.read"),
    write_stall_seconds_total: ticker("stall.micros") / 1e6,
    flush_written_bytes_total: ticker("flush.write.bytes"),
    compaction_read_bytes_total: ticker("compact.read.bytes"),
    compaction_written_bytes_total: ticker("compact.write.bytes"),
    ...Object.fromEntries(levels),
    blob_files: property("num-blob-files"),
    pending_compaction_bytes: property("estimate-pending-compaction-bytes"),
    cache_capacity_bytes: property("block-cache-capacity") + writeBufferBytes,
  };
}
