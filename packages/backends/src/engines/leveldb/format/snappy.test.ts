import { createPrng } from "@kvorum/base";
import { expect, test } from "vitest";
import { inflateSnappy } from "./snappy.ts";

test.each([
  ["a literal", `0b28${hex("hello world")}`, "hello world"],
  ["a short copy", `0a04${hex("ab")}1102`, "ababababab"],
  ["a copy with two offset bytes", `080c${hex("abcd")}0e0400`, "abcdabcd"],
  ["a copy with four offset bytes", `080c${hex("abcd")}0f04000000`, "abcdabcd"],
])("%s", (_, packed, plain) => {
  expect(inflateSnappy(Buffer.from(packed, "hex")).toString()).toBe(plain);
});

test("a literal whose length takes a byte of its own", () => {
  const text = "x".repeat(100);
  const packed = Buffer.concat([Buffer.from("64f063", "hex"), Buffer.from(text)]);
  expect(inflateSnappy(packed).toString()).toBe(text);
});

test.each([1, 2, 3])("literals and copies of any length and offset, seed %i", (seed) => {
  const prng = createPrng(seed);
  for (let round = 0; round < 300; round++) {
    const plain = [0];
    const packed = [0, 0];
    for (let left = prng.below(30); left > 0; left--) {
      if (prng.below(2) === 0) {
        const length = 1 + prng.below(prng.below(2) === 0 ? 20 : 400);
        const literal = Array.from({ length }, () => prng.below(256));
        packed.push(61 << 2, (length - 1) & 255, (length - 1) >> 8, ...literal);
        plain.push(...literal);
      } else {
        const [count, offset] = [1 + prng.below(64), 1 + prng.below(Math.min(40, plain.length))];
        packed.push(((count - 1) << 2) | 2, offset, 0);
        for (let i = 0; i < count; i++) plain.push(plain.at(-offset)!);
      }
    }
    const block = Buffer.from([plain.length | 0x80, plain.length >> 7, ...packed]);
    expect(inflateSnappy(block).toString("hex")).toBe(Buffer.from(plain).toString("hex"));
  }
});

function hex(text: string): string {
  return Buffer.from(text).toString("hex");
}
