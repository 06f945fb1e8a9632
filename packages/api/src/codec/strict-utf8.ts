import { isUtf8 } from "node:buffer";
import { utf8, utf8Text } from "@kvorum/base";

/**
 * Message strings as Go's protobuf accepts them: valid UTF-8 only. Replacing invalid bytes, as
 * JavaScript does, could turn two different user names into the same one.
 */

/** Go's words, which clients of etcd see. */
const NO_UTF8 = "string field contains invalid UTF-8";

/** @throws Error for invalid UTF-8 */
export function strictText(bytes: Uint8Array): string {
  if (!isUtf8(bytes)) throw new Error(NO_UTF8);
  return utf8Text(bytes);
}

/** @throws Error for a lone surrogate, which UTF-8 can't encode */
export function strictUtf8(text: string): Uint8Array {
  if (!text.isWellFormed()) throw new Error(NO_UTF8);
  return utf8(text);
}
