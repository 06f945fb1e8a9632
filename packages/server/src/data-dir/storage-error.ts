import { messageOf, type RemedyOptions, systemCode, withRemedy } from "@kvorum/base";

export type StorageErrorCode =
  | "IO" // the medium failed; what was acknowledged before is still good
  | "NO_SPACE" // the medium is full; free some space and start again, nothing acknowledged is lost
  | "CORRUPT" // what is stored breaks its format; the message names file, offset and what to do
  | "EXISTS" // a log, or half of a restore, stands where something new should be created
  | "NOT_FOUND" // no log, no segment for the snapshot, or no usable snapshot file
  | "SNAPSHOT_MISMATCH" // the log knows the snapshot's index under another term
  | "OTHER_HISTORY" // the store and the WAL are of different histories
  | "DIVERGED" // the store has other records than a quorum has after the same entries
  | "INVALID" // an argument that can't be; nothing was changed
  | "CLOSED" // used after close, or after a failure
  | "WRONG_ENGINE" // the data dir belongs to another storage engine
  | "FOREIGN_DATA"; // the data dir belongs to a real etcd

export interface StorageErrorDetails extends RemedyOptions {
  readonly path?: string | undefined;
  /** Where in the file, in bytes from its start. */
  readonly offsetBytes?: number | undefined;
  /** The store lacks entries that it had, and the WAL can't supply them. */
  readonly isStoreLost?: boolean;
}

/** An error with a node's files. Messages say what was expected and what to do. */
export class StorageError extends Error {
  override readonly name = "StorageError";
  readonly code: StorageErrorCode;
  readonly path: string | undefined;
  readonly offsetBytes: number | undefined;
  readonly isStoreLost: boolean;
  readonly remedy: string | undefined;

  constructor(code: StorageErrorCode, message: string, details: StorageErrorDetails = {}) {
    super(
      withRemedy(message, details.remedy),
      details.cause === undefined ? undefined : { cause: details.cause },
    );
    this.code = code;
    this.path = details.path;
    this.offsetBytes = details.offsetBytes;
    this.isStoreLost = details.isStoreLost ?? false;
    this.remedy = details.remedy;
  }
}

/** What to do about the errors that a wrong place causes. */
const ADVICE: Readonly<Record<string, string>> = {
  EBUSY: "; if that is a mount point, name a directory inside it",
  EACCES: "; let the user of this process write there, or choose another path",
  EPERM: "; let the user of this process write there, or choose another path",
  ESTALE: "; the file is gone on the server of its file system (ESTALE)",
  EROFS: "; the file system is read-only: mount it for writing, or choose another path",
  ENOTDIR: "; a component of the path is not a directory: choose another path",
};

/**
 * What the file system threw, as a StorageError that says which step failed on which file. Anything
 * else (a broken invariant, a mistake in the code) is thrown on as it is.
 */
export function fromSystemError(cause: unknown, action: string, path: string): StorageError {
  if (cause instanceof StorageError) return cause;
  const code = systemCode(cause);
  if (code === undefined) throw cause;
  if (code === "ENOSPC" || code === "EDQUOT") {
    const advice = "free some space and start the member again; nothing acknowledged is lost";
    return new StorageError("NO_SPACE", `no space left to ${action} ${path}: ${advice}`, {
      path,
      cause,
    });
  }
  const advice = ADVICE[code] ?? "";
  const text = `cannot ${action} ${path}: ${messageOf(cause)}${advice}`;
  return new StorageError("IO", text, { path, cause });
}
