import { REPAIR_MEMBER, type RemedyOptions, withRemedy } from "@kvorum/base";

export type MvccErrorCode =
  | "CORRUPT" // a stored record can't be decoded, or one that the index names is missing
  | "LOST" // the engine does not hold what it had committed
  | "UNREADABLE" // a record could not be read; the store has failed, and its owner was told why
  | "CLOSED"; // used after close, or after the store has failed

/** A failure inside the store. Refusals that a client sees are `ApiError`s. */
export class MvccError extends Error {
  override readonly name = "MvccError";
  readonly code: MvccErrorCode;
  /** What to do about it. `message` ends with it. */
  readonly remedy: string | undefined;

  /** @param message what was wrong, with the revision or bytes that show it */
  constructor(code: MvccErrorCode, message: string, options?: RemedyOptions) {
    super(withRemedy(message, options?.remedy), options);
    this.code = code;
    this.remedy = options?.remedy;
  }
}

/** Whether the error says that the engine does not hold what it had committed. */
export function isLoss(error: unknown): error is MvccError {
  return error instanceof MvccError && error.code === "LOST";
}

/** @param what says which record or bucket shows the loss */
export function lossError(what: string, options?: { readonly cause: unknown }): MvccError {
  return new MvccError("LOST", what, { ...options, remedy: REPAIR_MEMBER });
}
