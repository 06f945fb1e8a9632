import { BackendError } from "../port.js";
import { toBackendError } from "./backend-errors.js";
import { isFull } from "./directory.js";

/**
 * What a failed write of `bytes` bytes means: LMDB and SQLite report some that a full disk has cut
 * short as a failure of the medium.
 */
export async function explainWrite(
  error: unknown,
  at: { readonly file: string; readonly directory: string; readonly bytes: number },
): Promise<BackendError> {
  const reason = toBackendError(error, at.file);
  if (reason.code !== "IO") return reason;
  // Where the directory can't even be looked at, the write's own error says why.
  if (!(await isFull(at.directory, at.bytes + SPARE_BYTES).catch(() => false))) return reason;
  return new BackendError("NO_SPACE", `${at.file}: no space is left; free some and start again`, {
    cause: reason,
  });
}

/** Pages that a write takes besides its records. */
const SPARE_BYTES = 65_536;
