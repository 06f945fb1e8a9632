import { describe, expect, test } from "vitest";
import { decodeText } from "./decode-text.js";

const TEXT = "name: büro 😀\nlog-level: info\n";
const utf16be = (text: string): Buffer => Buffer.from(text, "utf16le").swap16();

describe("a text is read however it was saved", () => {
  test.each<[string, Buffer]>([
    ["UTF-8", Buffer.from(TEXT)],
    ["with a byte order mark", Buffer.from(`\ufeff${TEXT}`)],
    ["UTF-16LE", Buffer.from(`\ufeff${TEXT}`, "utf16le")],
    ["UTF-16BE", utf16be(`\ufeff${TEXT}`)],
    ["with CRLF", Buffer.from(TEXT.replaceAll("\n", "\r\n"))],
    ["with CR", Buffer.from(TEXT.replaceAll("\n", "\r"))],
    ["with a final Ctrl-Z", Buffer.from(`${TEXT}\x1a`)],
    ["padded with Ctrl-Z", Buffer.from(`\ufeff${TEXT}\x1a\x1a\x1a`, "utf16le")],
  ])("%s", (_, bytes) => {
    expect(decodeText(bytes)).toEqual({ kind: "text", text: TEXT });
  });

  test("and so is nothing, and a mark alone", () => {
    for (const bytes of [Buffer.alloc(0), Buffer.from("\ufeff"), Buffer.from([0xff, 0xfe])]) {
      expect(decodeText(bytes)).toEqual({ kind: "text", text: "" });
    }
  });
});

describe("a text is refused, with its encoding and the remedy,", () => {
  const SAVE = "; save it as UTF-8";
  const OLDER = "is not UTF-8 but in an older encoding, such as Windows-1252:";
  test.each<[Buffer, string]>([
    [
      Buffer.from("a: é\nname: büro", "latin1"),
      `${OLDER} line 1 holds the byte 0xe9, "é" in Windows-1252`,
    ],
    [
      Buffer.concat([Buffer.from("a: é\r\nname: "), Buffer.from("ü", "latin1")]),
      `${OLDER} line 2 holds the byte 0xfc, "ü" in Windows-1252`,
    ],
    [Buffer.from([0x93, 0x61]), `${OLDER} line 1 holds the byte 0x93`],
    // A character that was cut off at the end.
    [Buffer.from("é").subarray(0, 1), `${OLDER} line 1 holds the byte 0xc3, "Ã" in Windows-1252`],
    [Buffer.from(TEXT, "utf16le"), "is UTF-16 without a byte order mark"],
    [utf16be(TEXT), "is UTF-16 without a byte order mark"],
    [Buffer.from("\ufeffab", "utf16le").subarray(0, -1), "is UTF-16LE and ends within a character"],
    [utf16be("\ufeffa\ud83d"), "is UTF-16BE with half a character in it"],
    [Buffer.from("fffe00006100000000", "hex"), "is UTF-32"],
    [Buffer.from("0000feff00000061", "hex"), "is UTF-32"],
    [Buffer.from("a\nb\0c"), "is no text: line 2 holds a zero byte"],
  ])("%j", (bytes, what) => {
    expect(decodeText(bytes)).toEqual({ kind: "error", message: what + SAVE });
  });
});
