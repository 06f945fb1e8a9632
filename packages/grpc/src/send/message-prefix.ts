import type { Output } from "../http2/output.js";
import { MESSAGE_PREFIX_BYTES } from "../stream/message-reader.js";

/** Appends what gRPC puts before a message: a zero for "not compressed", then its length. */
export function writePrefix(output: Output, length: number): void {
  output.reserve(MESSAGE_PREFIX_BYTES);
  const { bytes, offset } = output;
  bytes[offset] = 0;
  bytes[offset + 1] = length >>> 24;
  bytes[offset + 2] = length >>> 16;
  bytes[offset + 3] = length >>> 8;
  bytes[offset + 4] = length;
  output.offset = offset + MESSAGE_PREFIX_BYTES;
}

/** The same prefix in its own buffer, for a queued message. */
export function prefixOf(length: number): Buffer {
  const prefix = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES);
  prefix[0] = 0;
  prefix.writeUInt32BE(length, 1);
  return prefix;
}
