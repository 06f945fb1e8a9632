/**
 * The gRPC codes that the console tells apart, plus its own `unreachable`: nothing responded, or
 * the response was not from a gateway.
 */
export const Code = {
  cancelled: 1,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  unavailable: 14,
  unauthenticated: 16,
  unreachable: -1,
} as const;

/** Why a call failed. The only error of this package that is shown to users. */
export class CallError extends Error {
  /** One of `Code`, or another of gRPC's. */
  readonly code: number;
  /** Set if an alarm has caused the error. A view that calls it is drawn again when it changes. */
  hasAlarmEnded: (() => boolean) | undefined;

  constructor(code: number, message: string, options?: { readonly cause: unknown }) {
    super(message, options);
    this.name = "CallError";
    this.code = code;
  }
}

export function isLeaseNotFound(error: unknown): boolean {
  return /lease not found/.test(callErrorOf(error).message);
}

export function callErrorOf(error: unknown): CallError {
  if (error instanceof CallError) return error;
  const message = error instanceof Error ? error.message : String(error);
  return new CallError(Code.unreachable, message, { cause: error });
}
