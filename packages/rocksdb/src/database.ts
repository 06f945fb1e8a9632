import { mkdirSync, readdirSync, realpathSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { RocksDatabase, RocksDatabaseOptions } from "@harperfast/rocksdb-js";
import { BackendError, BUCKETS, type Bucket, REPLACE_MEMBER } from "@kvorum/backends/define";
import { checkMark, removeMark, writeMark } from "./closed-mark.js";
import { forgetUnfinished } from "./forget-unfinished.js";
import { refusePartial } from "./refuse-partial.js";

type Library = typeof import("@harperfast/rocksdb-js");

/** A column family for each bucket, all of one database with one log. */
export type Database = Readonly<Record<Bucket, RocksDatabase>>;

/** Buffers of writes in memory: one that is filled, and two that are being written into tables. */
const WRITE_BUFFERS = 3;

/** How long RocksDB may take to find that there is space again: it looks every five seconds. */
const RECOVERY_MS = 15_000;
const RETRY_MS = 100;

/**
 * Databases that refused a write, by their directories. RocksDB can't close such a one before it has
 * recovered, so it stays open until somebody opens the store again, or the process ends. What was
 * committed is in its log.
 */
const failed = new Map<string, Database>();
/** Where each database was when it was opened: links may change, and files be replaced. */
const places = new WeakMap<
  Database,
  { readonly path: string; readonly lock: string | undefined }
>();

export async function openDatabase(
  { RocksDatabase }: Library,
  directory: string,
  options: Omit<RocksDatabaseOptions, "name" | keyof typeof FIXED_OPTIONS>,
): Promise<Database> {
  releaseRemoved();
  const waiting = failed.get(directory);
  if (waiting !== undefined) {
    // It would write its own files over those of the other store.
    if (lockIn(directory) !== places.get(waiting)!.lock) {
      const text = `${directory} was replaced while a store that failed there is still open`;
      throw new BackendError("LOCKED", `${text}: restart this process`);
    }
    await recover(waiting.key);
    failed.delete(directory);
    return waiting;
  }
  forgetUnfinished(directory);
  refusePartial(directory);
  checkMark(directory);
  // Before RocksDB begins a new list, which beside the mark would be taken for another copy's.
  removeMark(directory);
  const families = new Map<Bucket, RocksDatabase>();
  try {
    for (const name of BUCKETS) {
      families.set(name, RocksDatabase.open(directory, { ...options, ...FIXED_OPTIONS, name }));
    }
    const database = Object.fromEntries(families) as Database;
    places.set(database, { path: realpathSync(directory), lock: lockIn(directory) });
    return database;
  } catch (error) {
    for (const family of families.values()) family.close();
    const message = (error as Error).message;
    // The file OPTIONS-…, which has no checksum.
    if (!/persisted .*options/.test(message) || /IO error/.test(message)) throw error;
    const text = `${directory}: ${message}; ${REPLACE_MEMBER}`;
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

/**
 * A failed database whose directory was removed can't recover, and would hold its space for good.
 * Only `destroy` closes it, which deletes whatever is at its real path: so nothing may be there.
 */
function releaseRemoved(): void {
  for (const [directory, database] of failed) {
    const { path } = places.get(database)!;
    // Without the parent the library fails, and then refuses that path for good.
    const isThere = namesIn(dirname(path))?.includes(basename(path));
    if (isThere === undefined || (isThere && namesIn(path)?.length !== 0)) continue;
    failed.delete(directory);
    database.key.destroy();
    // It was made anew, for the next store of that name.
    if (isThere) mkdirSync(path, { recursive: true });
  }
}

/** Identifies a store by its lock file, whose number is not reused while the store is open. */
function lockIn(directory: string): string | undefined {
  const found = statSync(join(directory, "LOCK"), { bigint: true, throwIfNoEntry: false });
  return found && `${found.dev} ${found.ino}`;
}

/** Undefined if the directory can't be read; that is no error of the store being opened. */
function namesIn(directory: string): string[] | undefined {
  try {
    return readdirSync(directory);
  } catch {
    return undefined;
  }
}

const FIXED_OPTIONS = {
  // Else the first to be opened opens the others as they were stored, and they refuse another.
  compressionForAllColumnFamilies: true,
  maxWriteBufferNumber: WRITE_BUFFERS,
  maxWriteBufferSizeToMaintain: 1,
  infoLogLevel: 2,
  maxLogFileSize: 1_000_000,
  // There is one writer, and so no conflict; the other way looks for some before each commit.
  pessimistic: true,
  keyEncoding: "binary",
  encoding: false,
  decoder: { decode: (memory, { end }) => (end === undefined ? memory : copyOf(memory, end)) },
} as const satisfies Partial<RocksDatabaseOptions>;

function copyOf(memory: Buffer, end: number): Buffer {
  const copy = Buffer.allocUnsafe(end);
  memory.copy(copy, 0, 0, end);
  return copy;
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
