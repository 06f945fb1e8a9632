import { expect, test } from "vitest";
import { GatheredBytes } from "./gathered-bytes.ts";

test("chunks are joined into one, and the inputs stay unchanged", () => {
  const gathered = new GatheredBytes();
  const source = Buffer.from("abcdefghij");
  for (const [start, end] of [
    [0, 0],
    [0, 2],
    [5, 5],
    [5, 6],
    [6, 10],
    [0, 1],
  ]) {
    gathered.push(source.subarray(start, end));
  }
  const taken = gathered.take();
  gathered.push(Buffer.from("x"));
  gathered.push(Buffer.from("y"));
  expect([taken, source, gathered.take()].map(String)).toEqual(["abfghija", "abcdefghij", "xy"]);
});
