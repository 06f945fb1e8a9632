import { describe, expect, test } from "vitest";
import { inputText, readLines } from "./io.js";

/** `bytes` in pieces of `size`. */
async function* inPieces(bytes: Buffer, size: number): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function linesOf(bytes: Buffer, size: number): Promise<string[]> {
  const lines: string[] = [];
  for await (const line of readLines(inPieces(bytes, size))) {
    lines.push(Buffer.from(line, "latin1").toString("utf8"));
  }
  return lines;
}

const TEXT = 'put ü "😀"\n\nget a\n';
const LINES = ['put ü "😀"', "", "get a"];

describe("lines of standard input", () => {
  test.each<[string, Buffer]>([
    ["UTF-8", Buffer.from(TEXT)],
    ["UTF-8 with a mark", Buffer.from(`\ufeff${TEXT}`)],
    ["UTF-16LE", Buffer.from(`\ufeff${TEXT}`, "utf16le")],
    ["UTF-16BE", Buffer.from(`\ufeff${TEXT}`, "utf16le").swap16()],
  ])("are read from %s, in pieces of any size", async (_, bytes) => {
    for (const size of [1, 2, 3, 5, 1000]) expect(await linesOf(bytes, size)).toEqual(LINES);
  });

  test("keep bytes that are no UTF-8", async () => {
    const bytes = Buffer.from([0xfc, 0x0a, 0xff, 0x0a]);
    const lines: string[] = [];
    for await (const line of readLines(inPieces(bytes, 1))) lines.push(line);
    expect(lines).toEqual(["\xfc", "\xff"]);
  });

  test("come as soon as they are there", async () => {
    const lines = readLines(
      (async function* () {
        yield Buffer.from("\n");
        throw new Error("more was asked for");
      })(),
    );
    expect(await lines.next()).toEqual({ done: false, value: "" });
  });

  test("of UTF-16 that does not say so are refused", async () => {
    await expect(linesOf(Buffer.from(TEXT, "utf16le"), 1000)).rejects.toMatchObject({
      code: "badArguments",
      message: "standard input is UTF-16 without a byte order mark; give it as UTF-8",
    });
  });
});

test("a text of standard input is decoded, or refused by its encoding", async () => {
  const windows = Buffer.from("\ufeffgeheimnüß\r\n", "utf16le");
  expect(inputText(windows)).toBe("geheimnüß\n");
  expect(() => inputText(Buffer.from("nüß", "latin1"))).toThrow(
    /^standard input is not UTF-8 .* 0xfc, "ü" in Windows-1252; save it as UTF-8$/,
  );
});
