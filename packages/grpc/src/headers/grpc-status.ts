import type { Field } from "../http2/hpack/encoder.ts";
import type { StatusCode } from "../types.ts";

/**
 * In grpc-message, everything except printable ASCII is escaped, and so is "%".
 * https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md, "Percent-Encoded"
 */
const NEEDS_ESCAPE = /[^\x20-\x24\x26-\x7e]/;

/** The value of grpc-message: UTF-8, percent-encoded. */
export function percentEncode(message: string): string {
  if (!NEEDS_ESCAPE.test(message)) return message;
  let encoded = "";
  for (const byte of Buffer.from(message, "utf8")) {
    const isPlain = byte >= 0x20 && byte <= 0x7e && byte !== 0x25;
    encoded += isPlain
      ? String.fromCharCode(byte)
      : `%${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }
  return encoded;
}

/** A status with which the transport itself responds to a call. */
export interface Refusal {
  readonly code: StatusCode;
  readonly message: string;
  /** The HTTP status: 200, except for requests that are not gRPC. */
  readonly httpStatus: number;
  /** Further fields of the response. */
  readonly fields?: readonly Field[];
}
