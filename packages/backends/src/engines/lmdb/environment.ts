import { type Database, open, type RootDatabase, type Transaction, TransactionFlags } from "lmdb";
import { type BackendStat, BUCKETS, type Bucket } from "../../port/port.ts";
import { createMappedFile } from "../../shared/os/mapped-file.ts";
import {
  LMDB_FREE_LIST_ENTRIES_MAX,
  LMDB_LOCK_BYTES,
  LMDB_MAP_BYTES,
  LMDB_READERS_MAX,
} from "./limits.ts";

export type LmdbTable = Database<Buffer, Buffer>;

/** An open LMDB environment with one table a bucket. */
export interface Environment {
  readonly root: RootDatabase<Buffer, Buffer>;
  readonly tables: Readonly<Record<Bucket, LmdbTable>>;
  readonly file: string;
}

const ENCODINGS = { encoding: "binary", keyEncoding: "binary" } as const;

/**
 * `overlappingSync` is off: a commit resolves when data and meta page are synced, as the port
 * requires. With it on, lmdb-js resolves first and syncs later, and after a reboot goes back to an
 * older meta page.
 *
 * Read-ahead is off unless `isScanned`: scans read the file directly, so LMDB reads only single
 * records. With read-ahead, each such read of an uncached store fetched 4 MB, and took 3 ms instead
 * of 0.2.
 */
export function openEnvironment(file: string, { isScanned = false } = {}): Environment {
  return openWith(file, { noSync: false, noReadAhead: !isScanned });
}

/** Like `openEnvironment`, but never syncs: for a file that is useless until complete. */
export function openUnsyncedEnvironment(file: string): Environment {
  return openWith(file, { noSync: true, noReadAhead: true });
}

/** The number of records in a bucket. */
export function entriesOf({ root, tables }: Environment, bucket: Bucket): number {
  root.resetReadTxn();
  const { entryCount } = tables[bucket].getStats() as LmdbStats;
  root.resetReadTxn();
  return entryCount;
}

/**
 * Each commit reads as much of the free list as it needs, then drops it. lmdb-js can retain it, but
 * then re-sorts all of it at each commit, in quadratic time: 300 ms after two compactions had
 * deleted 200,000 large values. Source: mdb_freelist_save and mdb_txn_end in its mdb.c; its types
 * lack these options.
 */
const FREE_LIST = {
  maxFreeSpaceToLoad: LMDB_FREE_LIST_ENTRIES_MAX,
  maxFreeSpaceToRetain: 0,
};

interface Flags {
  readonly noSync: boolean;
  /** The types of lmdb-js lack it. */
  readonly noReadAhead: boolean;
}

function openWith(file: string, flags: Flags): Environment {
  createMappedFile(`${file}-lock`, LMDB_LOCK_BYTES);
  const root = open<Buffer, Buffer>({
    path: file,
    noSubdir: true,
    overlappingSync: false,
    // Only what is in one batch belongs together; the turns of the event loop mean nothing here.
    eventTurnBatching: false,
    maxDbs: BUCKETS.length + 2,
    maxReaders: LMDB_READERS_MAX,
    mapSize: LMDB_MAP_BYTES,
    ...flags,
    ...FREE_LIST,
    ...ENCODINGS,
  });
  const openTable = (name: Bucket) => root.openDB<Buffer, Buffer>({ name, ...ENCODINGS });
  // In one transaction, which a new store syncs once and not for each table. lmdb-js joins the
  // transaction that is open to one with these flags, as it opens a table with them.
  const tables = root.transactionSync(
    () => Object.fromEntries(BUCKETS.map((bucket) => [bucket, openTable(bucket)])),
    TransactionFlags.SYNCHRONOUS_COMMIT,
  ) as Record<Bucket, LmdbTable>;
  return { root, tables, file };
}

/** Bytes of the file and bytes in use: the pages of all trees, two meta pages. */
export function statOf(environment: Environment): BackendStat {
  environment.root.resetReadTxn();
  const root = environment.root.getStats() as LmdbStats;
  const { pageSize } = root.root;
  let pages = 2 + treePages(root) + treePages(root.free);
  for (const bucket of BUCKETS) {
    pages += treePages(environment.tables[bucket].getStats() as LmdbStats);
  }
  // End the read transaction, or it would pin pages until the next read.
  environment.root.resetReadTxn();
  const sizeBytes = (root.lastPageNumber + 1) * pageSize;
  return { sizeBytes, sizeInUseBytes: Math.min(sizeBytes, pages * pageSize) };
}

interface TreeStats {
  readonly entryCount: number;
  readonly pageSize: number;
  readonly treeDepth: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

export interface LmdbStats extends TreeStats {
  readonly root: TreeStats;
  readonly free: TreeStats;
  readonly lastPageNumber: number;
}

function treePages(tree: TreeStats): number {
  return tree.treeBranchPageCount + tree.treeLeafPageCount + tree.overflowPages;
}

/** A read transaction that stays on the state of now until its `done` is called. */
export function pinNow(environment: Environment): Transaction {
  environment.root.resetReadTxn();
  return environment.root.useReadTransaction();
}
