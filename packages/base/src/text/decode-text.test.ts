import { expect, test } from "vitest";
import { decodeText } from "./decode-text.ts";

const TEXT = "name: büro 😀\nlog-level: info\n";

test.each([
  ["as it is", TEXT],
  ["with a byte order mark", `\ufeff${TEXT}`],
  ["with CRLF", TEXT.replaceAll("\n", "\r\n")],
  ["with CR", TEXT.replaceAll("\n", "\r")],
])("UTF-8 is read %s", (_, saved) => {
  expect(decodeText(Buffer.from(saved))).toEqual({ kind: "text", text: TEXT });
});

test.each(["", "\ufeff"])("%j is the empty text", (saved) => {
  expect(decodeText(Buffer.from(saved))).toEqual({ kind: "text", text: "" });
});

test.each<[string, Buffer]>([
  ["Latin-1", Buffer.from("name: büro", "latin1")],
  ["a truncated character", Buffer.from("é").subarray(0, 1)],
  ["UTF-16", Buffer.from(`\ufeff${TEXT}`, "utf16le")],
  ["UTF-16 without a byte order mark", Buffer.from("name: a", "utf16le")],
])("%s is refused", (_, bytes) => {
  const message = "is not UTF-8 text: save it as UTF-8";
  expect(decodeText(bytes)).toEqual({ kind: "error", message });
});
