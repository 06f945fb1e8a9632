import { expect, test } from "vitest";
import { INTEGER_RANGES, parseInteger } from "./json-scalars.ts";

const ZEROS = "0".repeat(3_000_000);

test.each([
  ["a fraction", `1.${ZEROS}1`, undefined],
  ["no fraction", `1.${ZEROS}`, 1n],
  ["too many digits", `1${ZEROS}`, undefined],
  ["an exponent that takes them back", `1${ZEROS}e-${ZEROS.length}`, 1n],
  ["too many digits for its exponent", `1${ZEROS}e-1`, undefined],
])("a number of millions of zeros with %s is read in one pass", (_name, text, value) => {
  expect(parseInteger(text, INTEGER_RANGES.int64)).toBe(value);
});
