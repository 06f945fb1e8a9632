import { goQuote } from "@kvorum/base";
import { v2Limits } from "./limits.ts";
import { V2Error } from "./v2-error.ts";

/** The fields of a query and of a body as a form, read by the rules of Go's ParseForm. */
export class Form {
  readonly #values = new Map<string, string>();

  /** When a field is given twice, the first counts. @throws V2Error 210 */
  constructor(texts: readonly string[]) {
    for (const text of texts) {
      const pairs = text.split("&", v2Limits.formFieldsMax + 1);
      if (pairs.length > v2Limits.formFieldsMax) {
        throw new V2Error(210, `a form has at most ${v2Limits.formFieldsMax} fields`);
      }
      for (const pair of pairs) if (pair !== "") this.#add(pair);
    }
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  /** Empty when the field is absent. */
  text(name: string): string {
    return this.#values.get(name) ?? "";
  }

  #add(pair: string): void {
    if (pair.includes(";")) throw new V2Error(210, "invalid semicolon separator in query");
    const at = pair.indexOf("=");
    const [name, value] = at < 0 ? [pair, ""] : [pair.slice(0, at), pair.slice(at + 1)];
    const key = unescapeText(name);
    const text = unescapeText(value);
    if (!this.#values.has(key)) this.#values.set(key, text);
  }
}

/** @throws V2Error 210 */
function unescapeText(text: string): string {
  const wrong = /%(?![0-9a-fA-F]{2}).{0,2}/s.exec(text);
  if (wrong !== null) throw new V2Error(210, `invalid URL escape ${goQuote(wrong[0])}`);
  return unescapeBytes(text, SPACE);
}

const [SPACE, PERCENT, PLUS] = [0x20, 0x25, 0x2b];

/**
 * Bytes that are no UTF-8 become U+FFFD, as they do in etcd's responses.
 * @param text two hexadecimal digits follow each "%"
 * @param plus the byte that "+" stands for
 */
export function unescapeBytes(text: string, plus = PLUS): string {
  const bytes = Buffer.from(text);
  let end = 0;
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at]!;
    if (byte === PERCENT) bytes[end++] = 16 * digitOf(bytes[++at]!) + digitOf(bytes[++at]!);
    else bytes[end++] = byte === PLUS ? plus : byte;
  }
  return bytes.toString("utf8", 0, end);
}

function digitOf(hex: number): number {
  return (hex & 0xf) + (hex > 0x39 ? 9 : 0);
}
