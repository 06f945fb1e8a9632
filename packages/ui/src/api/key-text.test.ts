import fc from "fast-check";
import { expect, test } from "vitest";
import { bytesOfText } from "./bytes.js";
import { bytesOfKeyText, keyText } from "./key-text.js";

test("a key reads as its text, and what would not show as bytes", () => {
  expect(keyText(bytesOfText("/größe/☀"))).toBe("/größe/☀");
  expect(keyText("a\nb\x00")).toBe("a\\x0ab\\x00");
  expect(keyText("/bin/\xff\x01")).toBe("/bin/\\xff\\x01");
  expect(keyText("C:\\Xdebug")).toBe("C:\\x5cXdebug");
  // A right-to-left override could make one key look like another.
  expect(keyText(bytesOfText("a\u202eb"))).toBe("a\\xe2\\x80\\xaeb");
});

test("every key can be typed as it is shown", () => {
  const bytes = fc.uint8Array({ maxLength: 12 }).map((array) => String.fromCharCode(...array));
  const written = fc
    .string({ unit: fc.constantFrom("\\", "x", "X", "4", "A", "ü") })
    .map(bytesOfText);
  fc.assert(
    fc.property(fc.oneof(bytes, written), (key) => {
      expect(bytesOfKeyText(keyText(key))).toBe(key);
    }),
    { numRuns: 1_000 },
  );
});
