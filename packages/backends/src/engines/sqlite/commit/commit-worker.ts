import { statSync } from "node:fs";
import { parentPort, workerData } from "node:worker_threads";
import { assert } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { BackendStat } from "../../../port/port.ts";
import { BUCKET_IDS } from "../../../shared/checksum/bucket-id.ts";
import { deletedKeys } from "../../../shared/commit/packed-ops.ts";
import { serveCommits } from "../../../shared/commit/serve-commits.ts";
import { loadZstd } from "../../../shared/compression/load-zstd.ts";
import { openForHints, ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { warnThrough } from "../../../shared/thread/messages.ts";
import { type Connection, openConnection, type Statement } from "../connection.ts";
import { PagedTables } from "../format/paged-tables.ts";
import { prefetchVacuum } from "../format/prefetch-vacuum.ts";
import {
  SQLITE_CACHE_KIB,
  SQLITE_SMALL_CACHE,
  SQLITE_VACUUM_STEP_BYTES,
  SQLITE_WAL_BYTES,
} from "../limits.ts";
import type { Work, WorkDone, WriterData } from "../messages.ts";
import { prepareTables, SPLIT_BUCKET } from "../tables.ts";
import { Checkpoints } from "./checkpoints.ts";
import { repack } from "./repack.ts";
import { openPackedWriter, type PackedWriter } from "./table-writer.ts";

/** The commit thread, which has the only connection that writes. */
const port = parentPort;
assert(port !== null, "this script runs in a worker thread");
const { file, values, cache, writeBuffer } = workerData as WriterData;
// Load it now: a commit must not fail for lack of a file descriptor.
if (values === "zstd") loadZstd();

interface Writer {
  readonly connection: Connection;
  readonly checkpoints: Checkpoints;
  readonly write: PackedWriter;
  readonly begin: Statement;
  readonly commit: Statement;
  readonly pageCount: Statement;
  readonly freeCount: Statement;
  readonly pageBytes: number;
}

let writer: Writer | undefined;
const readAhead = new ReadAhead({ warn: warnThrough(port) });
let cacheKib = SQLITE_CACHE_KIB;
let hintsDescriptor: number | undefined;
let pagedTables: PagedTables | undefined;

serveCommits<Work, WorkDone>(port, file, {
  commit(packed) {
    writer ??= openWriter();
    writer.checkpoints.around(() => applyPacked(writer!, packed), packed.length);
    const stat = statOf(writer);
    fitCache(writer.connection, stat);
    return stat;
  },
  work(work) {
    writer ??= openWriter();
    writer.checkpoints.refuseAfterFailure();
    if (typeof work === "object") return repackStep(writer, work.repackAfter);
    maintain(writer, work);
    return statOf(writer);
  },
  close() {
    if (writer === undefined) return;
    writer.checkpoints.cancel();
    // If another program is reading the store, closing alone would leave a WAL for the next start.
    writer.checkpoints.empty();
    writer.connection.close();
  },
});

function fitCache(connection: Connection, { sizeBytes }: BackendStat): void {
  const { kib, belowBytes } = SQLITE_SMALL_CACHE;
  const wanted = Math.ceil(cache / 1024);
  const fitting = wanted === SQLITE_CACHE_KIB && sizeBytes < belowBytes ? kib : wanted;
  if (fitting !== cacheKib) connection.pragma(`cache_size = -${fitting}`);
  cacheKib = fitting;
}

function repackStep(writer: Writer, after: Uint8Array): WorkDone {
  let repackAfter: Uint8Array | undefined;
  writer.checkpoints.around(() => {
    repackAfter = repack(writer.connection, after, () => statOf(writer).sizeInUseBytes);
  });
  return { ...statOf(writer), repackAfter };
}

function maintain(writer: Writer, work: Work): void {
  const { connection, checkpoints, pageBytes, pageCount } = writer;
  if (work === "vacuum") {
    const stepPages = SQLITE_VACUUM_STEP_BYTES / pageBytes;
    const descriptor = readAhead.isReadingDisk() ? descriptorForHints() : undefined;
    if (descriptor !== undefined) {
      const step = { pageCount: pageCount.get() as number, stepPages };
      prefetchVacuum(readAhead, { descriptor, pageBytes }, step);
    }
    for (let left = stepPages; left > 0;) {
      const pages = Math.min(left, checkpoints.pagesMax);
      checkpoints.around(() => connection.exec(`PRAGMA incremental_vacuum(${pages})`));
      left -= pages;
    }
  } else if (work === "checkpoint") {
    checkpoints.empty();
    checkpoints.refuseAfterFailure();
  }
}

function applyPacked({ connection, begin, commit, write }: Writer, packed: Buffer): void {
  begin.run();
  try {
    prefetchFor(connection, deletedKeys(packed, BUCKET_IDS[SPLIT_BUCKET]));
    write(packed);
    commit.run();
  } catch (error) {
    // SQLite has rolled back already after some errors, a full disk among them.
    if (connection.inTransaction) connection.exec("ROLLBACK");
    throw error;
  }
}

/**
 * Prefetches for a compaction's deletions: they are scattered, and a large store is mostly
 * uncached.
 */
function prefetchFor(connection: Connection, keys: readonly Buffer[]): void {
  if (!readAhead.pays(keys.length)) return;
  const descriptor = descriptorForHints();
  if (descriptor === undefined) return;
  pagedTables ??= new PagedTables(connection, descriptor, "delete");
  pagedTables.readAhead(readAhead, keys);
}

/** Stays open until the thread ends: closing it would drop SQLite's locks in this process. */
function descriptorForHints(): number | undefined {
  hintsDescriptor ??= openForHints(file);
  return hintsDescriptor;
}

function openWriter(): Writer {
  const connection = openConnection(file);
  // SQLite's WAL only grows while a view is open. This truncates it when it next restarts.
  connection.pragma(`journal_size_limit = ${SQLITE_WAL_BYTES}`);
  connection.pragma("wal_autocheckpoint = 0");
  prepareTables(connection);
  const pageBytes = connection.pragma("page_size", { simple: true }) as number;
  return {
    connection,
    checkpoints: new Checkpoints(connection, nodeClock, Math.ceil(writeBuffer / pageBytes)),
    write: openPackedWriter(connection, values),
    begin: connection.prepare("BEGIN IMMEDIATE"),
    commit: connection.prepare("COMMIT"),
    pageCount: connection.prepare("PRAGMA page_count").pluck(),
    freeCount: connection.prepare("PRAGMA freelist_count").pluck(),
    pageBytes,
  };
}

function statOf({ pageCount, freeCount, pageBytes }: Writer): BackendStat {
  const pages = pageCount.get() as number;
  const free = freeCount.get() as number;
  const walBytes = statSync(`${file}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  return {
    // Growth of the WAL during a long view is temporary, and must not raise the quota alarm.
    sizeBytes: pages * pageBytes + Math.min(walBytes, SQLITE_WAL_BYTES),
    sizeInUseBytes: (pages - free) * pageBytes,
  };
}
