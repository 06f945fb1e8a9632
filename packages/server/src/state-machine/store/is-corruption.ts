import { BackendError, namesEio } from "@kvorum/backends";
import { MvccError } from "@kvorum/mvcc";

/** Whether an error means corruption, or with EIO a bad sector. False for, say, EMFILE. */
export function isCorruption(error: unknown): error is Error {
  if (error instanceof MvccError) return error.code === "LOST" || error.code === "CORRUPT";
  if (!(error instanceof BackendError)) return false;
  return error.code === "CORRUPT" || (error.code === "IO" && namesEio(error.message));
}
