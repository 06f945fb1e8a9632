import { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";
import { expect, test } from "vitest";
import { readNumber, writeNumber } from "./int64.ts";

const EDGES = [0, 7, 28, 31, 32, 35, 52].flatMap((bits) => [2 ** bits - 1, 2 ** bits]);

test.each([...EDGES, -1, -(2 ** 32)])("%i has the library's encoding, both ways", (value) => {
  const writer = new BinaryWriter();
  writeNumber(writer, "int64", value);
  const bytes = writer.finish();
  expect(bytes).toEqual(new BinaryWriter().int64(value).finish());
  const reader = new BinaryReader(bytes);
  expect([readNumber(reader, "int64"), reader.pos]).toEqual([value, bytes.length]);
});

test("the largest values saturate", () => {
  const ones = new BinaryWriter().int64(-1).finish();
  expect(readNumber(new BinaryReader(ones), "uint64")).toBe(Number.MAX_SAFE_INTEGER);
  const least = new BinaryWriter().int64(-(2n ** 63n)).finish();
  expect(readNumber(new BinaryReader(least), "int64")).toBe(Number.MIN_SAFE_INTEGER);
});

test.each([1.5, Number.NaN, -1, 2 ** 64])("%d is refused as an uint64", (value) => {
  expect(() => writeNumber(new BinaryWriter(), "uint64", value)).toThrow();
});
