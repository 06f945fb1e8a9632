import { BackendError } from "@kvorum/backends";
import { MvccError } from "@kvorum/mvcc";

/** A bad sector, as Node and the C library report it. Errors from threads carry only their text. */
const BAD_SECTOR = /\bEIO\b|Input\/output error/;

/** Whether an error means corruption, so a retry would fail too. False for, say, EMFILE. */
export function isCorruption(error: unknown): error is Error {
  if (error instanceof MvccError) return error.code === "LOST" || error.code === "CORRUPT";
  if (!(error instanceof BackendError)) return false;
  return error.code === "CORRUPT" || (error.code === "IO" && BAD_SECTOR.test(error.message));
}
