import { expect, test } from "vitest";
import { bytesFromBase64, bytesOfText, bytesToBase64, NO_END, prefixEnd, textOf } from "./bytes.ts";

test("the range of a prefix ends after all keys that begin with it", () => {
  expect(prefixEnd("/a/")).toBe("/a0");
  expect(prefixEnd("a\xff\xff")).toBe("b");
  expect(prefixEnd("\xff")).toBe(NO_END);
  expect(prefixEnd("")).toBe(NO_END);
});

test("bytes are text only where they are UTF-8", () => {
  expect(textOf(bytesOfText("\ufeffGrüße"))).toBe("\ufeffGrüße");
  expect(textOf("\xff")).toBeUndefined();
  expect(bytesFromBase64(bytesToBase64("\x00\xff"))).toBe("\x00\xff");
});
