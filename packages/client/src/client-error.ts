import { status as GrpcStatus, type ServiceError } from "@grpc/grpc-js";
import { type ApiErrorName, apiErrorName } from "@kvorum/api";
import { messageOf } from "@kvorum/base";
import type { WatchResponse } from "./responses.js";

/** A gRPC status name, "CLOSED" for a closed client, or "OPTIONS" for conflicting options. */
export type ClientErrorCode = Exclude<keyof typeof GrpcStatus, "OK"> | "CLOSED" | "OPTIONS";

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
  /**
   * Why the server refused the request, such as "compacted" or "leaseNotFound"; undefined if it
   * failed in another way. Unlike `code`, this distinguishes errors that share a gRPC status.
   */
  readonly refusal: RefusalName | undefined;

  constructor(code: ClientErrorCode, message: string, details: ClientErrorDetails = {}) {
    super(message, { cause: details.cause });
    this.code = code;
    this.grpcCode = details.grpcCode ?? GrpcStatus.UNKNOWN;
    this.compactRevision = details.compactRevision;
    this.watchResponse = details.watchResponse;
    this.isUnsent = details.isUnsent ?? false;
    this.refusal = apiErrorName(message);
  }
}

/** grpc-js's messages for a call that never reached a connection, or was refused unread. */
const UNSENT =
  /^(No connection established|Name resolution failed|Channel has been shut down|Stream refused by server|Write error: .* NGHTTP2_REFUSED_STREAM$)/;

/** grpc-js's message for ENHANCE_YOUR_CALM, the reply to pings below --grpc-keepalive-min-time. */
export const TOO_MANY_PINGS = "Bandwidth exhausted or memory limit exceeded";

/** Maps grpc-js's messages for retryable HTTP/2 errors to what they mean. */
const BROKEN: ReadonlyMap<string, string> = new Map([
  [
    `RESOURCE_EXHAUSTED ${TOO_MANY_PINGS}`,
    "the server has closed the connection, perhaps for too many pings",
  ],
  // RST_STREAM CANCEL, as from HAProxy when its server is gone. A local cancel has another text.
  ["CANCELLED Call cancelled", "the server, or a proxy before it, has reset the call"],
]);

/** grpc-js treats only ECONNRESET and ETIMEDOUT as a broken connection, not a lost route. */
const SOCKET_FAILED = /^INTERNAL .* triggered by internal client error: ((?:read|write) E[A-Z]+)$/;

/** OpenSSL's message for a failed handshake, with addresses, source lines and a line break. */
const OPENSSL = /[0-9A-F]+:error:[0-9A-F]+:SSL routines:[^:]*:([^:]*):[^\n]*\n?/g;

/** Converts any failure to a ClientError. */
export function asClientError(cause: unknown): ClientError {
  if (cause instanceof ClientError) return cause;
  if (!isServiceError(cause)) {
    return new ClientError("UNKNOWN", messageOf(cause), {
      cause,
    });
  }
  // The channel was replaced. Callers check for a closed client themselves.
  if (cause.details === "Channel closed before call started") return silentError(cause);
  const text = `${codeName(cause.code)} ${cause.details}`;
  const broken = BROKEN.get(text) ?? SOCKET_FAILED.exec(text)?.[1];
  if (broken !== undefined) {
    return new ClientError("UNAVAILABLE", broken, { cause, grpcCode: GrpcStatus.UNAVAILABLE });
  }
  const isUnsent = cause.code === GrpcStatus.UNAVAILABLE && UNSENT.test(cause.details);
  const isLate = cause.code === GrpcStatus.DEADLINE_EXCEEDED;
  const details = cause.details.replace(/ Resolution note: $/, "").replace(OPENSSL, "tls: $1");
  const message = isLate ? DEADLINE_TEXT : details;
  return new ClientError(codeName(cause.code), message, { cause, grpcCode: cause.code, isUnsent });
}

/** The message that etcd's clients give for a missed deadline. */
const DEADLINE_TEXT = "context deadline exceeded";

export function deadlineError(cause: unknown): ClientError {
  const grpcCode = GrpcStatus.DEADLINE_EXCEEDED;
  return new ClientError("DEADLINE_EXCEEDED", DEADLINE_TEXT, { cause, grpcCode });
}

export function canceledError(cause?: unknown): ClientError {
  const grpcCode = GrpcStatus.CANCELLED;
  return new ClientError("CANCELLED", "context canceled", { cause, grpcCode });
}

/** No connection was made in time, and none was refused; nothing was sent. */
export function silentError(cause?: unknown): ClientError {
  const details = { cause, grpcCode: GrpcStatus.UNAVAILABLE, isUnsent: true };
  return new ClientError("UNAVAILABLE", "No connection established: no endpoint answers", details);
}

export function closedError(): ClientError {
  return new ClientError("CLOSED", "the client is closed");
}

function codeName(code: number): ClientErrorCode {
  return (GrpcStatus[code] ?? "UNKNOWN") as ClientErrorCode;
}

function isServiceError(error: unknown): error is ServiceError {
  return error instanceof Error && "code" in error && "details" in error;
}
