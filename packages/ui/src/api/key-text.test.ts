import * as fc from "fast-check";
import { expect, test } from "vitest";
import { bytesOfText } from "./bytes.ts";
import { bytesOfKeyText, keyText } from "./key-text.ts";

test("a key reads as its text, and what would not show as bytes", () => {
  expect(keyText(bytesOfText("/größe/☀"))).toBe("/größe/☀");
  expect(keyText("a\nb\x00")).toBe("a\\x0ab\\x00");
  expect(keyText("/bin/\xff\x01")).toBe("/bin/\\xff\\x01");
  expect(keyText("C:\\Xdebug")).toBe("C:\\x5cXdebug");
  // A right-to-left override could make one key look like another.
  expect(keyText(bytesOfText("a\u202eb"))).toBe("a\\xe2\\x80\\xaeb");
});

test("spaces at either end of a key are visible", () => {
  expect(["a b ", " a", "  ", bytesOfText("a\u00a0"), "\xff "].map(keyText)).toEqual([
    "a b\\x20",
    "\\x20a",
    "\\x20\\x20",
    "a\\xc2\\xa0",
    "\\xff\\x20",
  ]);
});

test("every key can be typed as it is shown", async () => {
  const bytes = fc.uint8Array({ maxLength: 12 }).map((array) => String.fromCharCode(...array));
  const written = fc
    .string({ unit: fc.constantFrom("\\", "x", "X", "4", "A", "ü", " ", "\u00a0") })
    .map(bytesOfText);
  await fc.assert(
    fc.property(fc.oneof(bytes, written), (key) => {
      expect(bytesOfKeyText(keyText(key))).toBe(key);
    }),
    { numRuns: 1_000 },
  );
});
