/** A backup URL or its options are invalid, or the target failed. The message holds no credential. */
export class TargetError extends Error {
  override readonly name = "TargetError";
  /**
   * "FULL": a write was refused for lack of space. "UNREADABLE": the target works, but refuses to
   * read this object, as in an archive storage class.
   */
  readonly code: "INVALID" | "UNAVAILABLE" | "FULL" | "UNREADABLE";
  /** The same call may well succeed in a moment, as after a broken connection or a 503. */
  readonly isTransient: boolean;

  constructor(
    code: TargetError["code"],
    message: string,
    options?: ErrorOptions & { readonly isTransient?: boolean },
  ) {
    super(message, options);
    this.code = code;
    this.isTransient = options?.isTransient ?? false;
  }
}
