import { isSqliteCorrupt } from "../errors/backend-errors.js";
import { BackendError } from "../port.js";
import { openConnection } from "./connection.js";

/**
 * Runs `work`. If SQLite reports corruption, checks the whole file before that is believed; a check
 * that fails in any way leaves the report standing.
 * @throws BackendError "IO" if the file is intact; otherwise what `work` throws
 */
export function confirmingCorruption<Result>(file: string, work: () => Result): Result {
  try {
    return work();
  } catch (cause) {
    if (!isSqliteCorrupt(cause) || !isIntact(file)) throw cause;
    const text = "the disk failed: SQLite could not read a page, but finds the file intact now";
    throw new BackendError("IO", `${file}: ${text}`, { cause });
  }
}

function isIntact(file: string): boolean {
  try {
    const connection = openConnection(file, { mayCreate: false });
    try {
      return connection.pragma("quick_check(1)", { simple: true }) === "ok";
    } finally {
      connection.close();
    }
  } catch {
    // The caller throws the first error.
    return false;
  }
}
