import { isUtf8 } from "node:buffer";
import { asBuffer } from "../bytes.js";
import { runeSize } from "./go-quote.js";

/** `message` is worded to follow the name of the file or input: "is UTF-32: save it as UTF-8". */
export type DecodedText =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "error"; readonly message: string };

/**
 * Decodes a file or input written by a person, as editors, shells and Windows save it: UTF-8, or
 * UTF-16 with a byte order mark. All line endings become "\n", and a final Ctrl-Z (DOS's
 * end-of-file mark) is dropped. Anything else is refused rather than guessed.
 */
export function decodeText(bytes: Uint8Array): DecodedText {
  const buffer = asBuffer(bytes);
  const { encoding, markBytes } = markOf(buffer);
  const rest = buffer.subarray(markBytes);
  if (encoding === "UTF-32") return refused("is UTF-32");
  const decoded = encoding === "UTF-8" ? decodeUtf8(rest) : decodeUtf16(rest, encoding);
  if (decoded.kind === "error") return decoded;
  const text = decoded.text.replaceAll(/\r\n?/g, "\n");
  return { kind: "text", text: withoutFinal(text, "\x1a") };
}

type Encoding = "UTF-8" | "UTF-16LE" | "UTF-16BE" | "UTF-32";

/** The longer marks first: that of UTF-32 begins with that of UTF-16. */
const MARKS: readonly (readonly [Encoding, string])[] = [
  ["UTF-32", "fffe0000"],
  ["UTF-32", "0000feff"],
  ["UTF-8", "efbbbf"],
  ["UTF-16LE", "fffe"],
  ["UTF-16BE", "feff"],
];

/** What the byte order mark at the start says; UTF-8 without one. */
export function markOf(bytes: Buffer): { readonly encoding: Encoding; readonly markBytes: number } {
  const start = bytes.toString("hex", 0, 4);
  const [encoding, mark] = MARKS.find(([, hex]) => start.startsWith(hex)) ?? ["UTF-8", ""];
  return { encoding, markBytes: mark.length / 2 };
}

function decodeUtf16(bytes: Buffer, encoding: Encoding): DecodedText {
  if (bytes.length % 2 !== 0) return refused(`is ${encoding} and ends within a character`);
  const isLittle = encoding === "UTF-16LE";
  const text = (isLittle ? bytes : Buffer.from(bytes).swap16()).toString("utf16le");
  if (!text.isWellFormed()) return refused(`is ${encoding} with half a character in it`);
  if (text.includes("\0")) return refused("holds zero characters, which no text has");
  return { kind: "text", text };
}

function decodeUtf8(bytes: Buffer): DecodedText {
  const zero = bytes.indexOf(0);
  if (zero >= 0) {
    // Every other byte of Latin letters in UTF-16 is zero.
    const isUtf16 = bytes[zero + 2] === 0 || bytes[zero - 2] === 0;
    if (isUtf16) return refused("is UTF-16 without a byte order mark");
    return refused(`is no text: line ${lineOf(bytes, zero)} holds a zero byte`);
  }
  if (isUtf8(bytes)) return { kind: "text", text: bytes.toString("utf8") };
  let at = 0;
  for (let size = runeSize(bytes, at); size > 0; size = runeSize(bytes, at)) at += size;
  return refused(otherEncoding(bytes, at));
}

function otherEncoding(bytes: Buffer, at: number): string {
  const byte = bytes[at]!;
  // From here on Windows-1252 and ISO 8859-1 have the same characters.
  const letter = byte >= 0xa0 ? `, "${String.fromCharCode(byte)}" in Windows-1252` : "";
  const where = `line ${lineOf(bytes, at)} holds the byte 0x${byte.toString(16)}${letter}`;
  return `is not UTF-8 but in an older encoding, such as Windows-1252: ${where}`;
}

function lineOf(bytes: Buffer, at: number): number {
  let line = 1;
  for (let i = 0; i < at; i++) {
    if (bytes[i] === 0x0a) line++;
  }
  return line;
}

function refused(what: string): DecodedText {
  return { kind: "error", message: `${what}; save it as UTF-8` };
}

function withoutFinal(text: string, mark: string): string {
  let end = text.length;
  while (text[end - 1] === mark) end--;
  return text.slice(0, end);
}
