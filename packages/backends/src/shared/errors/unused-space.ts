import { messageOf, systemCode } from "@kvorum/base";
import { BackendError, type OpenOptions } from "../../port/port.ts";

/**
 * Logs a failure to reclaim space or remove a file; the store still works. A store that is being
 * closed and a file that is already gone are no failures.
 */
export function warnOfUnusedSpace(warn: OpenOptions["warn"], error: unknown): undefined {
  if (error instanceof BackendError && error.code === "CLOSED") return;
  if (systemCode(error) !== "ENOENT") warn?.(`unused space stays: ${messageOf(error)}`);
}
