import { BackendError } from "../../port/port.ts";
import { toBackendError } from "../errors/backend-errors.ts";
import { isFull } from "./directory.ts";

/**
 * Classifies a failed write of `bytes` bytes. LMDB and SQLite report some short writes on a full
 * disk as plain IO errors.
 */
export async function explainWrite(
  error: unknown,
  at: { readonly file: string; readonly directory: string; readonly bytes: number },
): Promise<BackendError> {
  const reason = toBackendError(error, at.file);
  if (reason.code !== "IO") return reason;
  // If even probing the directory fails, keep the write's own error.
  if (!(await isFull(at.directory, at.bytes + SPARE_BYTES).catch(() => false))) return reason;
  return new BackendError("NO_SPACE", `${at.file}: no space is left; free some and start again`, {
    cause: reason,
  });
}

/** Pages that a write takes besides its records. */
const SPARE_BYTES = 65_536;
