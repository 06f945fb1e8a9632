/**
 * Splits an input line into words as etcdctl does: "double quotes" with Go's escapes, 'single
 * quotes' without. The line and the words hold one character per byte.
 * @returns the reason if etcdctl would drop a quotation mark or split what it was meant to group
 */
export function splitWords(line: string): string[] | { readonly fault: string } {
  const words: string[] = [];
  /** The marks that an unquoted word has left open, as in `k="a b"`. */
  const open = new Set<string>();
  for (const { 0: word, index } of line.matchAll(WORD)) {
    if (!/^["']/.test(word)) {
      for (const mark of unpairedMarks(word)) {
        if (open.has(mark) && word.endsWith(mark)) return { fault: WITHIN_WORD };
        open.add(mark);
      }
      words.push(word);
      continue;
    }
    if (word.length === 1) return { fault: "a quotation mark is not closed" };
    if (/[^\t\n\f\r ]/.test(line.charAt(index + word.length))) return { fault: WITHIN_WORD };
    const text = word.startsWith("'") ? word.slice(1, -1) : readQuoted(word)?.text;
    if (text === undefined) return { fault: "an escape is unknown; write a backslash as \\\\" };
    words.push(text);
  }
  return words;
}

/** A quotation, an unquoted word, or a quotation mark that nothing closes. */
const WORD = /"(?:[^"\\]|\\.)*"|'[^']*'|[^'"\t\n\f\r ][^\t\n\f\r ]*|["']/gs;

const WITHIN_WORD =
  'a quotation begins or ends within a word; quote the whole word, and write \\" for a mark in it';

function unpairedMarks(word: string): string[] {
  return ['"', "'"].filter((mark) => word.split(mark).length % 2 === 0);
}

const SHORT: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  "\\": "\\",
  '"': '"',
};

const ESCAPE =
  /^\\(?:([abfnrtv\\"])|x([0-9a-fA-F]{2})|([0-7]{3})|u([0-9a-fA-F]{4})|U([0-9a-fA-F]{8}))/;

/**
 * A quoted string of Go, `"…"` or raw, at the start of `text`, as fmt's %q scans it.
 * @returns what it means, one character a byte, and the rest of the text
 */
export function readQuoted(text: string): { text: string; rest: string } | undefined {
  if (text.startsWith("`")) {
    const end = text.indexOf("`", 1);
    return end < 0 ? undefined : { text: text.slice(1, end), rest: text.slice(end + 1) };
  }
  if (!text.startsWith('"')) return undefined;
  let out = "";
  for (let i = 1; i < text.length;) {
    if (text[i] === '"') return { text: out, rest: text.slice(i + 1) };
    if (text[i] !== "\\") {
      out += text[i++];
      continue;
    }
    const escaped = readEscape(text.slice(i, i + 10));
    if (escaped === undefined) return undefined;
    out += escaped.text;
    i += escaped.length;
  }
  return undefined;
}

function readEscape(text: string): { text: string; length: number } | undefined {
  const match = ESCAPE.exec(text);
  if (match === null) return undefined;
  const [{ length }, short, hex, octal, short16, long32] = match;
  if (short !== undefined) {
    const meaning = SHORT[short];
    return meaning === undefined ? undefined : { text: meaning, length };
  }
  if (hex !== undefined) return { text: String.fromCharCode(Number.parseInt(hex, 16)), length };
  if (octal !== undefined) {
    const code = Number.parseInt(octal, 8);
    return code > 0xff ? undefined : { text: String.fromCharCode(code), length };
  }
  const code = Number.parseInt((short16 ?? long32)!, 16);
  const isRune = code <= 0x10ffff && (code < 0xd800 || code > 0xdfff);
  return isRune
    ? { text: Buffer.from(String.fromCodePoint(code)).toString("latin1"), length }
    : undefined;
}
