import { REPLACE_MEMBER } from "@kvorum/base";
import { BackendError } from "../port.js";

/**
 * The error for a store that lacks a file, as a copy that was cut short does. It comes before the
 * library opens the store, which would take the other files for leftovers and remove them.
 */
export function missingFile(path: string): BackendError {
  return new BackendError(
    "CORRUPT",
    `${path} is missing or damaged, though other files of the store are there. If they were copied, ` +
      `copy this one too; otherwise ${REPLACE_MEMBER}`,
  );
}
