// How the end of an HTTP/2 stream becomes a call's error. The codes are those of gRPC's documents
// PROTOCOL-HTTP2.md and http-grpc-status-mapping.md, except where a comment says otherwise.
import { constants, type IncomingHttpHeaders } from "node:http2";
import { unescape as percentDecode } from "node:querystring";
import { Status } from "@kvorum/grpc/wire";
import { type ClientError, deadlineError, statusError } from "../client-error.ts";

/** The status that a server has sent. */
export function statusOfTrailers(trailers: IncomingHttpHeaders): { code: number; message: string } {
  const status = trailers["grpc-status"];
  if (status === "0") return OK;
  const code = /^[1-9]\d?$/.test(String(status)) ? Number(status) : Status.UNKNOWN;
  const fallback = status === undefined ? "the response has ended without a gRPC status" : "";
  return { code, message: percentDecode(String(trailers["grpc-message"] ?? fallback)) };
}

const OK = { code: Status.OK, message: "" };

/** The error of a server's status; undefined for OK. */
export function errorOfStatus(code: number, message: string): ClientError | undefined {
  if (code === Status.OK) return undefined;
  const isLate = code === Status.DEADLINE_EXCEEDED;
  return isLate ? deadlineError(new Error(message)) : statusError(code, message);
}

const OF_HTTP_STATUS: Readonly<Record<number, number>> = {
  400: Status.INTERNAL,
  401: Status.UNAUTHENTICATED,
  403: Status.PERMISSION_DENIED,
  404: Status.UNIMPLEMENTED,
  429: Status.UNAVAILABLE,
  502: Status.UNAVAILABLE,
  503: Status.UNAVAILABLE,
  504: Status.UNAVAILABLE,
};

/** For a response without a gRPC status, as from a proxy. */
export function errorOfHttpStatus(status: number): ClientError {
  const code = OF_HTTP_STATUS[status] ?? Status.UNKNOWN;
  return statusError(code, `Received HTTP status code ${status}`);
}

export interface StreamEnd {
  /** The stream's code. Node also puts that of a GOAWAY here, or CANCEL if the socket closes. */
  readonly rstCode: number;
  /** The code of the connection's latest GOAWAY, if it has had one. */
  readonly goawayCode: number | undefined;
  /** Whether the connection has ended, too. */
  readonly isBroken: boolean;
  /** Whether the response's headers have come. */
  readonly hasResponse: boolean;
}

/** For a stream that has ended without trailers. */
export function errorOfReset(end: StreamEnd, cause: Error | undefined): ClientError {
  const { rstCode, goawayCode, isBroken, hasResponse } = end;
  const error = (code: number, text: string) => statusError(code, text, { cause });
  // The server has refused this stream, or a GOAWAY has excluded it. Either proves that the request
  // had no effect (RFC 9113, 8.7). A GOAWAY with this code says nothing about a single stream.
  if (rstCode === constants.NGHTTP2_REFUSED_STREAM && goawayCode !== rstCode && !hasResponse) {
    return statusError(Status.UNAVAILABLE, REFUSED_TEXT, { cause, isUnsent: true });
  }
  if (goawayCode === constants.NGHTTP2_ENHANCE_YOUR_CALM) {
    const text = "the server has closed the connection, perhaps for too many pings";
    return error(Status.UNAVAILABLE, text);
  }
  if (isBroken) return droppedError(cause);
  switch (rstCode) {
    // gRPC says CANCELLED and RESOURCE_EXHAUSTED for the first two, which nobody would retry.
    // HAProxy sends CANCEL when its server is gone.
    case constants.NGHTTP2_CANCEL:
    case constants.NGHTTP2_ENHANCE_YOUR_CALM:
    case constants.NGHTTP2_REFUSED_STREAM:
      return error(Status.UNAVAILABLE, "the server, or a proxy before it, has reset the call");
    case constants.NGHTTP2_NO_ERROR:
      return error(Status.INTERNAL, "the response has ended without a gRPC status");
    case constants.NGHTTP2_INADEQUATE_SECURITY:
      return error(Status.PERMISSION_DENIED, "Protocol not secure enough");
    default:
      return error(Status.INTERNAL, `Received RST_STREAM with code ${rstCode}`);
  }
}

const REFUSED_TEXT = "Stream refused by server";

/** Whether a server has turned the call away unread, as a proxy does when it ends a connection. */
export function isRefusedStream(error: ClientError): boolean {
  return error.isUnsent && error.message === REFUSED_TEXT;
}

/** The connection has ended during the call, so the request may have had its effect. */
export function droppedError(cause?: Error): ClientError {
  const text = cause !== undefined && "syscall" in cause ? cause.message : "Connection dropped";
  return statusError(Status.UNAVAILABLE, text, { cause, isDropped: true });
}

const TIMEOUT_UNITS = [
  ["m", 1],
  ["S", 1_000],
  ["M", 60_000],
  ["H", 3_600_000],
] as const;
const TIMEOUT_VALUE_MAX = 99_999_999;

/** The value of `grpc-timeout`. It is rounded up, so that the server doesn't give up first. */
export function formatTimeout(leftMs: number): string {
  for (const [unit, unitMs] of TIMEOUT_UNITS) {
    const value = Math.max(1, Math.ceil(leftMs / unitMs));
    if (value <= TIMEOUT_VALUE_MAX) return `${value}${unit}`;
  }
  return `${TIMEOUT_VALUE_MAX}H`;
}
