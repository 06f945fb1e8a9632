import { statSync } from "node:fs";
import type { EngineCounters } from "../../port/port.ts";
import type { Connection } from "./connection.ts";

/** better-sqlite3 has no access to `sqlite3_db_status`, which counts the hits of the cache. */
export function countersOf(connection: Connection): EngineCounters {
  const pragma = (name: string): number => connection.pragma(name, { simple: true }) as number;
  return {
    pages: pragma("page_count"),
    free_pages: pragma("freelist_count"),
    wal_bytes: statSync(`${connection.name}-wal`, { throwIfNoEntry: false })?.size ?? 0,
  };
}
