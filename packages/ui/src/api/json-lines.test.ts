import { expect, test } from "vitest";
import { readJsonLines } from "./json-lines.ts";

test("a line without an end is given up, with the text that the live view looks for", async () => {
  const spaces = new Uint8Array(1024 ** 2).fill(0x20);
  const body = new ReadableStream<Uint8Array<ArrayBuffer>>({
    start: (stream) => stream.enqueue(new TextEncoder().encode("1\n")),
    pull: (stream) => stream.enqueue(spaces),
  });
  const lines = readJsonLines(body);
  expect((await lines.next()).value).toBe(1);
  await expect(lines.next()).rejects.toThrow("larger than max");
});
