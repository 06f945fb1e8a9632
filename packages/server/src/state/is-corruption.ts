import { BackendError } from "@kvorum/backends";
import { isLoss } from "@kvorum/mvcc";

/** A bad sector, as Node and the C library report it. Errors from threads carry only their text. */
const BAD_SECTOR = /\bEIO\b|Input\/output error/;

/** Whether an error means corruption, so a retry would fail too. False for, say, EMFILE. */
export function isCorruption(error: unknown): error is Error {
  if (!(error instanceof BackendError)) return isLoss(error);
  return error.code === "CORRUPT" || (error.code === "IO" && BAD_SECTOR.test(error.message));
}
