import { isUtf8 } from "node:buffer";
import { expect, test } from "vitest";
import { goQuote, runeSize } from "./go-quote.ts";

test.each([
  ["foo", '"foo"'],
  ['b"a\\z', '"b\\"a\\\\z"'],
  ["\x00\x07\b\t\n\v\f\r\x1b\x7f", '"\\x00\\a\\b\\t\\n\\v\\f\\r\\x1b\\x7f"'],
  ["ä😀", '"ä😀"'],
  ["\u00a0\u200b\u{e000}", '"\\u00a0\\u200b\\ue000"'],
  [Buffer.from([0x61, 0xff, 0xc3]), '"a\\xff\\xc3"'],
])("%%q of %j", (text, expected) => {
  expect(goQuote(text)).toBe(expected);
});

test("a single character's marks", () => {
  expect([goQuote("'", "'"), goQuote('"', "'")]).toEqual(["'\\''", "'\"'"]);
});

test("runeSize accepts what Node accepts as UTF-8", () => {
  const edges = [0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0];
  const tails = edges.flatMap((a) => edges.flatMap((b) => edges.map((c) => [a, b, c])));
  const wrong: Uint8Array[] = [];
  for (let first = 0x7f; first <= 0xff; first++) {
    for (const tail of tails) {
      const bytes = Uint8Array.of(first, ...tail);
      const size = [1, 2, 3, 4].find((length) => isUtf8(bytes.subarray(0, length))) ?? 0;
      if (runeSize(bytes, 0) !== size) wrong.push(bytes);
    }
  }
  expect(wrong).toEqual([]);
});
