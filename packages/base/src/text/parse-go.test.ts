import { describe, expect, it } from "vitest";
import { parseGoDuration, parseGoInteger } from "./parse-go.ts";

describe("Go's text forms", () => {
  it.each([
    ["0", 0],
    ["1m30s", 90e9],
    ["100ms", 1e8],
    ["1.5h", 5400e9],
    [".5s", 5e8],
    ["-2us", -2000],
    ["3\u00b5s", 3000],
    ["1h2m3s4ms5us6ns", 3723004005006],
  ])("reads the duration %s", (text, nanoseconds) => {
    expect(parseGoDuration(text)).toBe(nanoseconds);
  });
  it.each([
    ...["", "s", "+", ".s", "9999999h"].map((text) => [text, "invalid duration"]),
    ...["5", "1m30", "1.2.3s"].map((text) => [text, "missing unit in duration"]),
    ["1x", 'unknown unit "x" in duration'],
    ["1 s", 'unknown unit " s" in duration'],
    ["5constructor", 'unknown unit "constructor" in duration'],
  ])("refuses the duration %j: %s", (text, problem) => {
    expect(parseGoDuration(text!)).toEqual({ fault: `time: ${problem} "${text}"` });
  });
  it.each([
    ["0x1F", 31n],
    ["0b101", 5n],
    ["0o17", 15n],
    ["017", 15n],
    ["1_000", 1000n],
    ["-3", -3n],
    ["+0", 0n],
  ])("reads the integer %s", (text, value) => {
    expect(parseGoInteger(text)).toBe(value);
  });
  it.each(["", "08", "1__0", "1_", "0x", "1.0", "1e3", " 1"])("refuses the integer %j", (text) => {
    expect(parseGoInteger(text)).toBeUndefined();
  });
  it("reads digits of a given base as they are", () => {
    expect([parseGoInteger("017", 10), parseGoInteger("-1F", 16)]).toEqual([17n, -31n]);
    expect([parseGoInteger("1_0", 10), parseGoInteger("0x1", 16)]).toEqual([undefined, undefined]);
  });
});
