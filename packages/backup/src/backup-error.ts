export type BackupErrorCode =
  | "MISSING" // an object that the archive needs is not there
  | "ALTERED" // an object fails its checksum, or can't be parsed
  | "FOREIGN" // an object belongs to another name or another history
  | "KEY" // the key is absent, unreadable or wrong
  | "UNREADABLE" // the target refuses to read an object, as one in cold storage
  | "VERSION" // an object has a newer format
  | "DIVERGED" // replay gives another state than the cluster had
  | "UNRESTORABLE"; // the archive doesn't hold what was asked for

/** A problem with the archive's content, rather than with its target. A retry would fail again. */
export class BackupError extends Error {
  override readonly name = "BackupError";
  readonly code: BackupErrorCode;
  /** The object concerned, if there is one. */
  readonly object: string | undefined;
  /** After a failed restore, the last restorable revision before the problem. */
  readonly restorableRevision: number | undefined;

  constructor(
    code: BackupErrorCode,
    message: string,
    options: {
      readonly object?: string | undefined;
      readonly restorableRevision?: number | undefined;
      readonly cause?: unknown;
    } = {},
  ) {
    super(message, { cause: options.cause });
    this.code = code;
    this.object = options.object;
    this.restorableRevision = options.restorableRevision;
  }
}

/** @param problem completes a sentence that begins with the object's name, such as "is missing" */
export function objectError(code: BackupErrorCode, object: string, problem: string): BackupError {
  return new BackupError(code, `object ${object} ${problem}`, { object });
}

/**
 * Whether the object may be intact, and this reader only lacks the key or the access to read it.
 */
export function isAccessProblem({ code }: BackupError): boolean {
  return code === "KEY" || code === "UNREADABLE";
}

/** For `catch`: turns a missing object into undefined. */
export function ignoreMissing(error: unknown): undefined {
  if (asBackupError(error).code !== "MISSING") throw error;
}

/** Returns a BackupError as a value. Any other error is thrown again. */
export function asBackupError(error: unknown): BackupError {
  if (error instanceof BackupError) return error;
  throw error;
}
