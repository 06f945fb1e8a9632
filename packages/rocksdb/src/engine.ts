import type { Readable, Transaction } from "@harperfast/rocksdb-js";
import { BackendError, type Bucket, defineEngine } from "@kvorum/backends/define";
import { compact } from "./compact.ts";
import { countersOf } from "./counters.ts";
import { closeDatabase, type Database, openDatabase, openReadOnly } from "./database.ts";
import { DiskPace } from "./disk-pace.ts";
import { FileCheck } from "./format/file-check.ts";
import { type Scan, withPrefetch } from "./format/read-ahead.ts";
import { loadLibrary } from "./library.ts";
import { sizeOf } from "./size.ts";

const library = loadLibrary();

/**
 * One thread flushes and three compact. Compacting a large store takes minutes, and other
 * compactions must run meanwhile. Otherwise level 0 fills up, including that of `meta`, and RocksDB
 * all but stalls writes. Source: GetBGJobLimits in RocksDB.
 */
const THREADS = 4;
const THREADS_MAX = 64;

/** Node's pool has four threads: one stays free for the WAL, and one for a compaction. */
const PREFETCH_THREADS = 2;

/**
 * RocksDB as a storage engine: each bucket is a column family. Values of 2 kB and more go
 * into blob files, each value compressed separately. The tree holds only references to them,
 * so compactions move references. Each compaction also rewrites the values in the oldest quarter of
 * the blob files, if their references are in its range. With one tree for all buckets that range
 * would always cover everything, because each commit writes `meta`.
 */
export const engine = defineEngine({
  name: "rocksdb",
  module: import.meta.url,
  // The library writes both ends of a range into 4,096 bytes.
  keyBytesMax: 2_000,
  compactsDuringWrites: true,
  copiesWrites: true,
  blindDeletes: true,
  // Each flush begins a WAL of 1.1 times `writeBuffer`, while the old one still exists.
  preallocatedBytes: 40_000_000,
  fileForm: library.versions.rocksdb,
  settings: {
    compression: ["zstd", "lz4", "snappy", "none"],
    cache: "32MB",
    writeBuffer: "32MB",
    threads: THREADS,
  },

  async open({ directory, settings, isReadOnly }) {
    const { cache, compression, threads, writeBuffer } = settings;
    if (!(threads >= 1 && threads <= THREADS_MAX)) {
      const text = `its setting "threads" is a number from 1 to ${THREADS_MAX}, not ${threads}`;
      throw new BackendError("ENGINE", text);
    }
    // Every commit is in RocksDB's WAL, so the process may exit without a shutdown.
    library.RocksDatabase.config({ blockCacheSize: cache, shutdownOnExit: false });
    const options = { compression, parallelismThreads: threads, writeBufferSize: writeBuffer };
    if (isReadOnly) return readOnlyStore(openReadOnly(library, directory, options));
    const database = await openDatabase(library, directory, options);
    const files = new FileCheck(compression);
    // Created on the first write: three threads open the store, but only one writes.
    let pace: DiskPace | undefined;
    return {
      get: (bucket, key) => database[bucket].getSync(key),

      prefetch(bucket, keys) {
        const size = Math.ceil(keys.length / PREFETCH_THREADS);
        const parts = Array.from({ length: Math.ceil(keys.length / size) }, (_, i) =>
          keys.slice(i * size, (i + 1) * size),
        );
        return Promise.all(parts.map((part) => database[bucket].getMany(part)));
      },

      write(ops) {
        pace ??= new DiskPace(directory);
        database.key.transactionSync(
          (transaction) => {
            for (const { bucket, key, value } of ops) {
              if (value === undefined) database[bucket].removeSync(key, { transaction });
              else database[bucket].putSync(key, value, { transaction });
            }
          },
          { disableSnapshot: true },
        );
        database.key.syncWalSync();
      },

      scan: scanOf(database),

      view() {
        const transaction = new library.Transaction(database.key.store);
        // A transaction takes its snapshot at its first read.
        transaction.getSync(Buffer.alloc(1));
        const scan = withPrefetch(scanOf(database, transaction), directory);
        return { scan, close: () => transaction.abort() };
      },

      copy: (into) => database.key.createCheckpoint(into),
      isWhole: (path) => files.isWhole(path),

      stat: () => sizeOf(database),
      counters: () => countersOf(database, writeBuffer),

      compact: (request) => compact(database, request!),

      async close() {
        await pace?.close();
        closeDatabase(library, directory, database);
      },
    };
  },
});

function readOnlyStore(database: Database) {
  const scan = scanOf(database);
  return {
    get: (bucket: Bucket, key: Uint8Array) => database[bucket].getSync(key),
    *scan(...what: Parameters<Scan>) {
      try {
        yield* scan(...what);
      } catch (cause) {
        // A read-only database notices a missing file only when it reads it.
        const { message } = cause as Error;
        if (!message.includes("No such file or directory")) throw cause;
        throw new BackendError("CORRUPT", message, { cause });
      }
    },
    write() {
      throw new BackendError("ENGINE", "the store is open only for reading");
    },
    stat: () => sizeOf(database),
    close() {
      for (const family of Object.values(database)) family.close();
    },
  };
}

/** @param transaction if given, the scan reads its snapshot */
function scanOf(database: Database, transaction?: Transaction): Scan {
  return function* (bucket, { start, end }) {
    const family: Readable = database[bucket];
    const from = start.length === 0 ? {} : { start };
    const moment = transaction === undefined ? {} : { transaction };
    for (const { key, value } of family.getRange({ ...from, end, ...moment })) yield [key, value];
  };
}
