import { expect, test } from "vitest";
import { decodeBase64 } from "./user-changes.ts";

test.each([
  ["", ""],
  ["YQ==", "a"],
  ["YW\r\nI=", "ab"],
  ["YWJj", "abc"],
])("the base64 %j is decoded", (text, plain) => {
  expect(decodeBase64(text)?.toString()).toBe(plain);
});

test.each(["YQ", "YQ=", "Y===", "YQ==YQ==", "YW_j", "YW j"])("the base64 %j is refused", (text) => {
  expect(decodeBase64(text)).toBeUndefined();
});

test("a base64 text of many megabytes is decoded", () => {
  expect(decodeBase64("A".repeat(20_000_000))?.length).toBe(15_000_000);
});
