import { BackendError } from "@kvorum/backends";
import { isLoss } from "@kvorum/mvcc";

/** A bad sector, in the words of Node and of the C library. Errors of threads bring only their text. */
const BAD_SECTOR = /\bEIO\b|Input\/output error/;

/** Whether the engine will fail at the same place again; false for, say, a lack of descriptors. */
export function isDamage(error: unknown): error is Error {
  if (!(error instanceof BackendError)) return isLoss(error);
  return error.code === "CORRUPT" || (error.code === "IO" && BAD_SECTOR.test(error.message));
}
