import { REPAIR_MEMBER } from "@kvorum/base";
import { BackendError } from "../../port/port.ts";

/**
 * The error for a store that lacks a file, as after an interrupted copy. Throw it before the
 * library opens the store: the library would treat the other files as leftovers and remove them.
 */
export function missingFile(path: string): BackendError {
  return new BackendError(
    "CORRUPT",
    `${path} is missing or corrupt, though other files of the store are there`,
    { remedy: `if they were copied, copy this one too; otherwise ${REPAIR_MEMBER}` },
  );
}
