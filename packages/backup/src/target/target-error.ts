/** A backup URL or its options are invalid, or the target failed. The message holds no credential. */
export class TargetError extends Error {
  override readonly name = "TargetError";
  readonly code: "INVALID" | "UNAVAILABLE";

  constructor(code: TargetError["code"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
