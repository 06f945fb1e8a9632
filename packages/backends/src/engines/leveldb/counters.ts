import type { EngineCounters } from "../../port/port.ts";
import type { LeveldbStore } from "./open-store.ts";
import type { LeveldbSettings } from "./settings.ts";

const MIB = 2 ** 20;

/**
 * What LevelDB tells about itself. It counts neither the hits of its cache nor its write stalls, and
 * rounds the figures of each level to whole MiB and seconds.
 */
export function countersOf(store: LeveldbStore, settings: LeveldbSettings): EngineCounters {
  // The columns are level, files, size, time, read and written. Source: GetProperty in db_impl.cc.
  const levels = (store.getProperty("leveldb.stats").match(/^ +\d[ \d]+$/gm) ?? []).map((line) =>
    line.trim().split(/ +/).map(Number),
  );
  const sum = (column: number): number => levels.reduce((all, level) => all + level[column]!, 0);
  return {
    ...Object.fromEntries(levels.map(([level, files]) => [`level_${level}_files`, files!])),
    compaction_read_bytes_total: sum(4) * MIB,
    compaction_written_bytes_total: sum(5) * MIB,
    memory_bytes: Number(store.getProperty("leveldb.approximate-memory-usage")),
    cache_capacity_bytes: settings.cache + settings.writeBuffer,
  };
}
