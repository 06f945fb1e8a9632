import { type Bytes, textOf } from "../api/bytes.ts";

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for.
const CONTROL = /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/;

/**
 * The bytes as readable text; undefined for binary data, even if it happens to be valid UTF-8, as
 * numbers can be.
 */
export function plainTextOf(bytes: Bytes): string | undefined {
  const text = textOf(bytes);
  return text === undefined || CONTROL.test(text) ? undefined : text;
}
