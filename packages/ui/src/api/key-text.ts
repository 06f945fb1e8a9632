import { type Bytes, bytesOfText, textOf } from "./bytes.ts";

/** Characters that are invisible, break the line or change the direction of the following text. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for.
const HIDDEN = /[\u0000-\u001f\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g;

/**
 * Formats a key as one line: UTF-8 as it is, other bytes and invisible characters as `\xNN`. Spaces
 * at either end count as invisible. `bytesOfKeyText` is the inverse.
 */
export function keyText(key: Bytes): string {
  const text = withoutHidden(key);
  const start = text.length - text.trimStart().length;
  const end = Math.max(start, text.trimEnd().length);
  return escapedText(text.slice(0, start)) + text.slice(start, end) + escapedText(text.slice(end));
}

/** Formats a name that a client chose, by the rules for keys. */
export function nameText(name: string): string {
  return keyText(bytesOfText(name));
}

function withoutHidden(key: Bytes): string {
  const text = textOf(key);
  if (text === undefined) {
    return [...key].map((c) => (c >= " " && c <= "~" && c !== "\\" ? c : escaped(c))).join("");
  }
  return text.replaceAll(/\\(?=x[0-9a-f]{2})/gi, "\\x5c").replace(HIDDEN, escapedText);
}

function escapedText(text: string): string {
  return [...bytesOfText(text)].map(escaped).join("");
}

function escaped(byte: string): string {
  return `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
}

/** What somebody typed as a key: `\xNN` stands for a byte. */
export function bytesOfKeyText(text: string): Bytes {
  return text
    .split(/(\\x[0-9a-f]{2})/i)
    .map((part, i) =>
      i % 2 === 1 ? String.fromCharCode(Number.parseInt(part.slice(2), 16)) : bytesOfText(part),
    )
    .join("");
}
