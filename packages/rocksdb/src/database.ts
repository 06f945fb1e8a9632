import { mkdirSync, readdirSync, readFileSync, realpathSync, rmSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { RocksDatabase, RocksDatabaseOptions } from "@harperfast/rocksdb-js";
import { BackendError, BUCKETS, type Bucket, REPAIR_MEMBER } from "@kvorum/backends/define";
import { hasData, isThere, refusePartial } from "./format/refuse-partial.ts";
import { checkMark, removeMark, writeMark } from "./recovery/closed-mark.ts";

type Library = typeof import("@harperfast/rocksdb-js");

/** One column family per bucket, all in one database with one WAL. */
export type Database = Readonly<Record<Bucket, RocksDatabase>>;

/** Memtables: one being filled, and two being flushed to tables. */
const WRITE_BUFFERS = 3;

/** How long RocksDB may take to notice free space again: it checks every five seconds. */
const RECOVERY_MS = 15_000;
const RETRY_MS = 100;

/**
 * Databases that refused a write, by directory. RocksDB can't close one until it has recovered, so
 * it stays open until the store is reopened or the process ends. Committed data are in its WAL.
 */
const failed = new Map<string, Database>();
/** Each database's location when it was opened: symlinks may change, and files may be replaced. */
const locations = new WeakMap<
  Database,
  { readonly path: string; readonly lock: string | undefined }
>();

type Options = Omit<RocksDatabaseOptions, "name" | keyof typeof FIXED_OPTIONS>;

export async function openDatabase(
  library: Library,
  directory: string,
  options: Options,
): Promise<Database> {
  releaseRemoved();
  const waiting = failed.get(directory);
  if (waiting !== undefined) {
    // The failed database would overwrite the files of the store that replaced it.
    if (lockIn(directory) !== locations.get(waiting)!.lock) {
      const text = `${directory} was replaced while a store that failed there is still open`;
      throw new BackendError("LOCKED", `${text}: restart this process`);
    }
    await recover(waiting.key);
    failed.delete(directory);
    return waiting;
  }
  checkFiles(directory);
  // Remove it before RocksDB starts a new manifest, which would look like another copy's.
  removeMark(directory);
  return openFamilies(library, directory, options);
}

/**
 * Opens a database without its compactions. One that met a corrupt block would fail the database
 * for good, and this process could not open it again.
 */
export function openReadOnly(library: Library, directory: string, options: Options): Database {
  checkFiles(directory);
  return openFamilies(library, directory, { ...options, readOnly: true });
}

function checkFiles(directory: string): void {
  forgetUnfinished(directory);
  refusePartial(directory);
  checkMark(directory);
}

function openFamilies(
  { RocksDatabase, versions }: Library,
  directory: string,
  options: Options,
): Database {
  const families = new Map<Bucket, RocksDatabase>();
  try {
    for (const name of BUCKETS) {
      families.set(name, RocksDatabase.open(directory, { ...options, ...FIXED_OPTIONS, name }));
    }
    const database = Object.fromEntries(families) as Database;
    locations.set(database, { path: realpathSync(directory), lock: lockIn(directory) });
    return database;
  } catch (error) {
    for (const family of families.values()) family.close();
    const message = (error as Error).message;
    // The OPTIONS-… file has no checksum, so corruption shows up as a failure to load it.
    if (!/persisted .*options/.test(message) || /IO error/.test(message)) throw error;
    const writer = versionOfOptions(directory);
    if (writer !== undefined && writer !== versions.rocksdb) {
      const remedy = `RocksDB ${writer} wrote it, and this is ${versions.rocksdb}: use that one`;
      throw new BackendError("ENGINE", `${directory}: ${message}`, { cause: error, remedy });
    }
    const text = `${directory}: ${message}`;
    throw new BackendError("CORRUPT", text, { cause: error, remedy: REPAIR_MEMBER });
  }
}

/** The version of RocksDB that wrote the newest OPTIONS-… file, if it names one. */
function versionOfOptions(directory: string): string | undefined {
  const numberOf = (name: string): number => Number(/^OPTIONS-(\d+)$/.exec(name)?.[1] ?? 0);
  const newest = readdirSync(directory).sort((left, right) => numberOf(right) - numberOf(left))[0]!;
  const text = readFileSync(join(directory, newest), "latin1");
  return /^ *rocksdb_version=(\d+\.\d+\.\d+)$/m.exec(text)?.[1];
}

export function closeDatabase(
  { registryStatus }: Library,
  directory: string,
  database: Database,
): void {
  // Closing writes tables and removes files by their paths, which a mount may have given to another store.
  const isReplaced = ![undefined, locations.get(database)!.lock].includes(lockIn(directory));
  if (isReplaced || database.key.getLastError()?.writesDisabled) {
    failed.set(directory, database);
    return;
  }
  for (const family of Object.values(database)) family.close();
  // Write the mark only once the last thread has closed the database.
  if (!registryStatus().some(({ path }) => path === directory)) writeMark(directory);
}

/**
 * Releases failed databases whose directory was removed: they can't recover, and would hold their
 * disk space forever. Only `destroy` closes one, and it deletes whatever is at the real path, so
 * that path must be empty.
 */
function releaseRemoved(): void {
  for (const [directory, database] of failed) {
    const { path } = locations.get(database)!;
    // Without the parent directory the library fails, and then refuses that path for good.
    const isThere = namesIn(dirname(path))?.includes(basename(path));
    if (isThere === undefined || (isThere && namesIn(path)?.length !== 0)) continue;
    failed.delete(directory);
    database.key.destroy();
    // The directory had been recreated for the next store of that name, so restore it.
    if (isThere) mkdirSync(path, { recursive: true });
  }
}

/** Identifies a store by its lock file's inode, which is not reused while the store is open. */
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
  // Otherwise the first family opens the others with their stored compression, and they then refuse
  // a different one.
  compressionForAllColumnFamilies: true,
  maxWriteBufferNumber: WRITE_BUFFERS,
  // Larger values go into blob files, which keeps the tree small. The default is to have none.
  minBlobSize: 2_048,
  maxWriteBufferSizeToMaintain: 1,
  enableStats: true,
  // Tickers only, since timers would read the clock for each get. Source: kExceptHistogramOrTimers.
  statsLevel: 1,
  infoLogLevel: 2,
  maxLogFileSize: 1_000_000,
  // A single writer has no conflicts; optimistic mode would check for them before each commit.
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
      // RocksDB never resumes after a corruption. Source: kUnrecoverableError in error_handler.cc.
      const isFinal = (error as Error).message.includes("Corruption: ");
      if (isFinal || waitedMs >= RECOVERY_MS) throw error;
    }
    await delay(RETRY_MS);
  }
}

/**
 * Lets RocksDB start over if a kill or a full disk interrupted the creation of a store before its
 * first options file was written. The library refuses a store without that file. A store that was
 * ever open names all buckets in its manifest.
 * @throws errors of the file system
 */
function forgetUnfinished(directory: string): void {
  if (!isThere(join(directory, "CURRENT"))) return;
  const names = readdirSync(directory);
  if (names.some((name) => /^(OPTIONS-\d+|CLOSED)$/.test(name)) || hasData(directory)) return;
  const lists = names.filter((name) => /^MANIFEST-\d+$/.test(name));
  const isWhole = (name: string) => readFileSync(join(directory, name)).includes(BUCKETS.at(-1)!);
  if (lists.length === 0 || lists.some(isWhole)) return;
  const emptyLogs = names.filter((name) => /^\d+\.log$/.test(name));
  for (const name of [...emptyLogs, "CURRENT", ...lists]) rmSync(join(directory, name));
}
