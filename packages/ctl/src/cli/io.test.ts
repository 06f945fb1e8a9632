import { describe, expect, test } from "vitest";
import { inputText, readLines } from "./io.ts";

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
const NOT_UTF8 = "standard input is not UTF-8 text: save it as UTF-8";
const LINES = ['put ü "😀"', "", "get a"];

describe("lines of standard input", () => {
  test.each<[string, Buffer]>([
    ["UTF-8", Buffer.from(TEXT)],
    ["UTF-8 with a mark", Buffer.from(`\ufeff${TEXT}`)],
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

  test.each([TEXT, `\ufeff${TEXT}`, `\n${TEXT}`])("of %j in UTF-16 are refused", async (text) => {
    for (const bytes of [Buffer.from(text, "utf16le"), Buffer.from(text, "utf16le").swap16()]) {
      await expect(linesOf(bytes, 1000)).rejects.toMatchObject({
        code: "badArguments",
        message: NOT_UTF8,
      });
    }
  });
});

test("a text of standard input is decoded, or refused by its encoding", async () => {
  expect(inputText(Buffer.from("\ufeffgeheimnüß\r\n"))).toBe("geheimnüß\n");
  expect(() => inputText(Buffer.from("nüß", "latin1"))).toThrow(NOT_UTF8);
});
