import { expect, test } from "vitest";
import { decodeBase64 } from "./base64.js";

test.each([
  ["", ""],
  ["YQ==", "a"],
  ["YW\r\nI=", "ab"],
  ["YWJj", "abc"],
])("%j is decoded", (text, plain) => {
  expect(decodeBase64(text)?.toString()).toBe(plain);
});

test.each(["YQ", "YQ=", "Y===", "YQ==YQ==", "YW_j", "YW j"])("%j is refused", (text) => {
  expect(decodeBase64(text)).toBeUndefined();
});

test("a text of many megabytes is decoded", () => {
  expect(decodeBase64("A".repeat(20_000_000))?.length).toBe(15_000_000);
});
