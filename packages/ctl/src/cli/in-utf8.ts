import { TextDecoder } from "node:util";
import { markOf } from "@kvorum/base";
import { badArguments } from "./ctl-error.js";

/** Longest byte order mark of UTF-8 and UTF-16. */
const MARK_BYTES_MAX = 3;

/**
 * Yields `input` without a byte order mark, and converts UTF-16 that has one to UTF-8. Bytes are
 * yielded as they arrive, since somebody may be typing.
 * @throws CtlError "badArguments" for UTF-32, and for UTF-16 that is damaged or has no mark
 */
export async function* inUtf8(
  input: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  let start: Buffer | undefined = Buffer.alloc(0);
  let decoder: TextDecoder | undefined;
  for await (const chunk of input) {
    let bytes: Uint8Array = chunk;
    if (start !== undefined) {
      start = Buffer.concat([start, chunk]);
      if (start.length < MARK_BYTES_MAX && mayBecomeMark(start)) continue;
      const { encoding, markBytes } = markOf(start);
      if (encoding === "UTF-32") throw badArguments("standard input is UTF-32; give it as UTF-8");
      if (encoding !== "UTF-8") decoder = new TextDecoder(encoding.toLowerCase(), { fatal: true });
      else if (start[1] === 0 || start[0] === 0) throw badArguments(NO_MARK);
      bytes = start.subarray(markBytes);
      start = undefined;
    }
    yield decoder === undefined ? bytes : decoded(decoder, bytes);
  }
  if (start !== undefined) yield start;
}

const NO_MARK = "standard input is UTF-16 without a byte order mark; give it as UTF-8";

function decoded(decoder: TextDecoder, bytes: Uint8Array): Buffer {
  try {
    return Buffer.from(decoder.decode(bytes, { stream: true }));
  } catch {
    throw badArguments("standard input is UTF-16 with half a character in it; give it as UTF-8");
  }
}

function mayBecomeMark(start: Buffer): boolean {
  return ["efbbbf", "fffe", "feff"].some((mark) => mark.startsWith(start.toString("hex")));
}
