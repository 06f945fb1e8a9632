/**
 * Quotes `text` like `%q` of Go's fmt, with Go's escapes for unprintable characters and invalid
 * UTF-8. etcd's messages quote texts this way.
 * @param mark the quotation mark; "'" for a single character
 */
export function goQuote(text: string | Uint8Array, mark: '"' | "'" = '"'): string {
  // No Buffer here: the web console reaches this through the parser of times.
  const bytes = typeof text === "string" ? new TextEncoder().encode(text) : text;
  let quoted = "";
  for (let i = 0; i < bytes.length;) {
    const start = i;
    while (i < bytes.length && isPlain(bytes[i]!)) i++;
    if (i > start) {
      const isWhole = i - start === bytes.length;
      if (i - start === 1) quoted += String.fromCharCode(bytes[start]!);
      else quoted += STRICT.decode(isWhole ? bytes : bytes.subarray(start, i));
      continue;
    }
    const size = runeSize(bytes, i);
    if (size === 0) {
      quoted += `\\x${hex(bytes[i]!, 2)}`;
      i++;
      continue;
    }
    const rune =
      size === 1 ? String.fromCharCode(bytes[i]!) : STRICT.decode(bytes.subarray(i, i + size));
    quoted += rune === mark ? `\\${mark}` : escaped(rune);
    i += size;
  }
  return mark + quoted + mark;
}

/** Printable ASCII, but for quotation marks and the backslash. */
function isPlain(byte: number): boolean {
  return byte >= 0x20 && byte < 0x7f && byte !== 0x22 && byte !== 0x27 && byte !== 0x5c;
}

/** Bytes of the UTF-8 character at `at`; 0 when there is none. */
export function runeSize(bytes: Uint8Array, at: number): number {
  const first = bytes[at]!;
  if (first < 0x80) return 1;
  const size = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
  if (first < 0xc2 || first > 0xf4 || at + size > bytes.length) return 0;
  // The second byte's range excludes overlong forms, surrogates, and code points above U+10FFFF.
  const second = bytes[at + 1]!;
  if (second < (first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80)) return 0;
  if (second > (first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf)) return 0;
  for (let i = 2; i < size; i++) if ((bytes[at + i]! & 0xc0) !== 0x80) return 0;
  return size;
}

const STRICT = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

const ESCAPES: Readonly<Record<string, string>> = {
  "\x07": "\\a",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\v": "\\v",
  "\\": "\\\\",
};

/** Go's strconv.IsPrint. */
const PRINTABLE = /^[\p{L}\p{M}\p{N}\p{P}\p{S} ]$/u;

function escaped(rune: string): string {
  const short = ESCAPES[rune];
  if (short !== undefined) return short;
  if (PRINTABLE.test(rune)) return rune;
  const code = rune.codePointAt(0)!;
  if (code < 0x80) return `\\x${hex(code, 2)}`;
  return code < 0x10000 ? `\\u${hex(code, 4)}` : `\\U${hex(code, 8)}`;
}

function hex(code: number, digits: number): string {
  return code.toString(16).padStart(digits, "0");
}
