import { closeSync, openSync, readSync } from "node:fs";
import { otherFormat } from "../../../shared/errors/other-format.ts";

const MAGIC = "SQLite format 3\0";

/** The offset of the file's write version in its header. The read version is the next byte. */
const WRITE_VERSION_AT = 18;
/** The file format version of WAL mode. */
const VERSION = 2;

/**
 * Checks the file's format version before SQLite opens it: SQLite reports a newer one as corrupt.
 * @throws BackendError "ENGINE"
 */
export function checkVersion(file: string): void {
  const header = Buffer.alloc(WRITE_VERSION_AT + 2);
  let descriptor: number;
  try {
    descriptor = openSync(file, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
    throw error;
  }
  try {
    readSync(descriptor, header, 0, header.length, 0);
  } finally {
    closeSync(descriptor);
  }
  const version = Math.max(...header.subarray(WRITE_VERSION_AT));
  if (header.toString("latin1", 0, MAGIC.length) === MAGIC && version > VERSION) {
    throw otherFormat(file, "better-sqlite3", `it has version ${version} of SQLite's file format`);
  }
}
