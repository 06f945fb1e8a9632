import { setTimeout as delay } from "node:timers/promises";
import type { RocksDatabase, RocksDatabaseOptions } from "@harperfast/rocksdb-js";
import { BackendError, BUCKETS, type Bucket } from "@kvorum/backends/define";
import { checkMark, removeMark, writeMark } from "./closed-mark.js";

type Library = typeof import("@harperfast/rocksdb-js");

/** A column family for each bucket, all of one database with one log. */
export type Database = Readonly<Record<Bucket, RocksDatabase>>;

/** How long RocksDB may take to find that there is space again: it looks every five seconds. */
const RECOVERY_MS = 15_000;
const RETRY_MS = 100;

/**
 * Databases that refused a write, by their directories. RocksDB can't close such a one before it has
 * recovered, so it stays open until somebody opens the store again, or the process ends. What was
 * committed is in its log.
 */
const failed = new Map<string, Database>();

export async function openDatabase(
  { RocksDatabase }: Library,
  directory: string,
  options: Omit<RocksDatabaseOptions, "name">,
): Promise<Database> {
  const waiting = failed.get(directory);
  if (waiting !== undefined) {
    await recover(waiting.key);
    failed.delete(directory);
    return waiting;
  }
  checkMark(directory);
  const open = (name: Bucket) => [name, RocksDatabase.open(directory, { ...options, name })];
  try {
    const database: Database = Object.fromEntries(BUCKETS.map(open));
    removeMark(directory);
    return database;
  } catch (error) {
    const message = (error as Error).message;
    // The file OPTIONS-…, which has no checksum.
    if (!/persisted .*options/.test(message)) throw error;
    const text = `${directory}: ${message}; restore from a snapshot or from the peers`;
    throw new BackendError("CORRUPT", text, { cause: error });
  }
}

export function closeDatabase(
  { registryStatus }: Library,
  directory: string,
  database: Database,
): void {
  if (database.key.getLastError()?.writesDisabled) {
    failed.set(directory, database);
    return;
  }
  for (const family of Object.values(database)) family.close();
  // The thread that reads has it open, too.
  if (!registryStatus().some(({ path }) => path === directory)) writeMark(directory);
}

async function recover(database: RocksDatabase): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += RETRY_MS) {
    try {
      database.resume();
      database.setLastError(null);
      return;
    } catch (error) {
      if (waitedMs >= RECOVERY_MS) throw error;
    }
    await delay(RETRY_MS);
  }
}
