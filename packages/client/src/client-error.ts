import { type ApiErrorName, apiErrorName, apiErrorText } from "@kvorum/api";
import { messageOf } from "@kvorum/base";
import { Status } from "@kvorum/grpc/wire";
import type { WatchResponse } from "./responses.ts";

/** A gRPC status name, "CLOSED" for a closed client, or "OPTIONS" for conflicting options. */
export type ClientErrorCode = Exclude<keyof typeof Status, "OK"> | "CLOSED" | "OPTIONS";

/** The name of one of the errors with which etcd refuses a request. */
export type RefusalName = ApiErrorName;

export interface ClientErrorDetails {
  readonly cause?: unknown;
  /** The gRPC status code; 2 (unknown) if there is none. */
  readonly grpcCode?: number;
  /** The first revision that can still be watched, when the start of a watch was compacted. */
  readonly compactRevision?: number;
  /** The last response of a watch that the server ended. */
  readonly watchResponse?: WatchResponse;
  /** Whether the request surely did not reach a server. */
  readonly isUnsent?: boolean;
  /** @internal Whether an established connection has failed, so that a new one may succeed. */
  readonly isDropped?: boolean;
  /** The refusal, if the message is not the server's exact text. */
  readonly refusal?: RefusalName;
}

/**
 * The error that all client calls fail with. `message` is either the server's exact text, such as
 * "etcdserver: mvcc: required revision has been compacted", or the client's own.
 */
export class ClientError extends Error {
  override readonly name = "ClientError";
  readonly code: ClientErrorCode;
  readonly grpcCode: number;
  readonly compactRevision: number | undefined;
  readonly watchResponse: WatchResponse | undefined;
  readonly isUnsent: boolean;
  /** @internal */
  readonly isDropped: boolean;
  /**
   * Why the server refused the request, such as "compacted" or "leaseNotFound"; undefined if it
   * failed in another way. Unlike `code`, this distinguishes errors that share a gRPC status.
   */
  readonly refusal: RefusalName | undefined;

  constructor(code: ClientErrorCode, message: string, details: ClientErrorDetails = {}) {
    super(message, { cause: details.cause });
    this.code = code;
    this.grpcCode = details.grpcCode ?? Status.UNKNOWN;
    this.compactRevision = details.compactRevision;
    this.watchResponse = details.watchResponse;
    this.isUnsent = details.isUnsent ?? false;
    this.isDropped = details.isDropped ?? false;
    this.refusal = details.refusal ?? apiErrorName(message);
  }
}

/** Converts any failure to a ClientError. */
export function asClientError(cause: unknown): ClientError {
  if (cause instanceof ClientError) return cause;
  return new ClientError("UNKNOWN", messageOf(cause), { cause });
}

const CODE_NAMES = Object.keys(Status) as ClientErrorCode[];

/** The error of a gRPC status other than OK. */
export function statusError(
  grpcCode: number,
  message: string,
  details: ClientErrorDetails = {},
): ClientError {
  return new ClientError(CODE_NAMES[grpcCode] ?? "UNKNOWN", message, { ...details, grpcCode });
}

/** The message that etcd's clients give for a missed deadline. */
const DEADLINE_TEXT = "context deadline exceeded";

export function deadlineError(cause: unknown): ClientError {
  return statusError(Status.DEADLINE_EXCEEDED, DEADLINE_TEXT, { cause });
}

export function canceledError(cause?: unknown): ClientError {
  return statusError(Status.CANCELLED, "context canceled", { cause });
}

/** OpenSSL's message for a failed handshake, with addresses, source lines and a line break. */
const OPENSSL = /[0-9A-F]+:error:[0-9A-F]+:SSL routines:[^:]*:([^:]*):[^\n]*\n?/g;

/** The attempt to connect has failed with `cause`; nothing was sent. */
export function unconnectedError(cause: unknown): ClientError {
  const reason = messageOf(cause).replace(OPENSSL, "tls: $1");
  const text = `No connection established. Last error: ${reason}`;
  const isDropped = cause instanceof ClientError && cause.isDropped;
  return statusError(Status.UNAVAILABLE, text, { cause, isUnsent: true, isDropped });
}

/** The connection has ended during a write, which therefore can't be repeated. */
export function unknownOutcomeError({ grpcCode, message, cause }: ClientError): ClientError {
  const text = `${message}; the request may have been applied`;
  return statusError(grpcCode, text, { cause, isDropped: true });
}

const SILENT_TEXT = "No connection established: no endpoint answers";

/** No connection was made in time, and none was refused; nothing was sent. */
export function silentError(): ClientError {
  return statusError(Status.UNAVAILABLE, SILENT_TEXT, { isUnsent: true });
}

export function isSilentError({ message }: ClientError): boolean {
  return message === SILENT_TEXT;
}

export function closedError(): ClientError {
  return new ClientError("CLOSED", "the client is closed");
}

/** The error for a lease that a server has reported as expired or revoked. */
export function leaseNotFound(): ClientError {
  return statusError(Status.NOT_FOUND, apiErrorText("leaseNotFound"));
}
