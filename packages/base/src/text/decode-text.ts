/** `message` is worded to follow the name of the file or input. */
export type DecodedText =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "error"; readonly message: string };

const NOT_UTF8 = { kind: "error", message: "is not UTF-8 text: save it as UTF-8" } as const;

/**
 * Decodes a file or input that a person wrote in UTF-8. A byte order mark is dropped, and all line
 * endings become "\n".
 */
export function decodeText(bytes: Uint8Array): DecodedText {
  // UTF-16 without a byte order mark can be valid UTF-8, but it has zero bytes.
  if (bytes.includes(0)) return NOT_UTF8;
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(bytes);
    return { kind: "text", text: text.replaceAll(/\r\n?/g, "\n") };
  } catch (error) {
    if (error instanceof TypeError) return NOT_UTF8;
    throw error;
  }
}

/**
 * Whether an argument or a variable has U+FFFD. Node puts that character in place of bytes that are
 * not UTF-8, so two different names could become equal.
 */
export function hasLostBytes(text: string): boolean {
  return text.includes("\ufffd");
}

const DASHES = /^[-\u2010-\u2015\u2212\uff0d]+(?=[A-Za-z])/;

/**
 * Turns "–prefix", as word processors and web pages write it, back into "--prefix". Returns
 * undefined unless the word begins with a typographic dash.
 */
export function withPlainDashes(word: string): string | undefined {
  const [dashes] = DASHES.exec(word) ?? [];
  if (dashes === undefined || /^-+$/.test(dashes)) return undefined;
  return `--${word.slice(dashes.length)}`;
}
