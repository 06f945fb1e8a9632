import type Database from "better-sqlite3";
import { createMappedFile } from "../../shared/os/mapped-file.ts";
import { loadSqlite } from "./library.ts";
import { SQLITE_CACHE_KIB, SQLITE_MMAP_BYTES } from "./limits.ts";

export type Connection = Database.Database;

export type Statement = Database.Statement<unknown[]>;

const INCREMENTAL = 2;

let library: typeof Database | undefined;

/**
 * Opens a connection in WAL mode with FULL syncs, so a commit is durable when it returns.
 * `cell_size_check` makes SQLite check the bounds of each page that it reads.
 * @param isDurable false for a store that is being filled: no WAL, and no syncs
 * @param mayCreate false if the store is already open: its file may have been removed since
 */
export function openConnection(
  file: string,
  { isDurable = true, mayCreate = true } = {},
): Connection {
  library ??= loadSqlite();
  const connection = new library(file, { timeout: 10_000, fileMustExist: !mayCreate });
  try {
    if (isDurable && !connection.memory) createMappedFile(`${file}-shm`, 0);
    // Lets free pages be reclaimed in steps. Setting it again would cost a commit each time.
    if (connection.pragma("auto_vacuum", { simple: true }) !== INCREMENTAL) {
      connection.pragma("auto_vacuum = INCREMENTAL");
    }
    connection.pragma(`journal_mode = ${isDurable ? "WAL" : "MEMORY"}`);
    connection.pragma(`synchronous = ${isDurable ? "FULL" : "OFF"}`);
    // On macOS a plain sync leaves the data in the drive's cache; elsewhere this changes nothing.
    connection.pragma("fullfsync = ON");
    connection.pragma("cell_size_check = ON");
    connection.pragma(`mmap_size = ${SQLITE_MMAP_BYTES}`);
    connection.pragma(`cache_size = -${SQLITE_CACHE_KIB}`);
  } catch (error) {
    connection.close();
    throw error;
  }
  return connection;
}

/**
 * A connection for point reads, whose checksums detect corruption. So it skips SQLite's check of
 * all cells of a mapped page on every visit, which takes a quarter of a read's time.
 */
export function openReadingConnection(file: string): Connection {
  const connection = openConnection(file);
  connection.pragma("cell_size_check = OFF");
  return connection;
}
