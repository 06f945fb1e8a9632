import { expect, test } from "vitest";
import {
  bytesText,
  durationText,
  INTEGER_PATTERN,
  idText,
  integerText,
  parseInteger,
  rateText,
  secondsText,
} from "./number-text.ts";

test("numbers are shown with their significant digits", () => {
  expect([1, 999, 1_234, 99_960, 2_147_483_648].map(bytesText)).toEqual([
    "1 byte",
    "999 bytes",
    "1.23 kB",
    "100 kB",
    "2.15 GB",
  ]);
  expect([0, 0.354, 1.26, 12.3, 1_234].map(durationText)).toEqual([
    "0 ms",
    "0.35 ms",
    "1.3 ms",
    "12 ms",
    "1.2 s",
  ]);
  expect([0, 0.02, 0.44, 3_210].map(rateText)).toEqual(["0/s", "<0.1/s", "0.4/s", "3,210/s"]);
  expect([0, 59, 3_600, 93_784].map(secondsText)).toEqual(["0 s", "59 s", "1 h", "1 d 2 h"]);
});

test("a number can be typed as it is printed, and nothing else passes for one", () => {
  const typed = [integerText(3_159), " 3159 ", "1 234 567", ""];
  expect(typed.map(parseInteger)).toEqual([3_159, 3_159, 1_234_567, 0]);
  for (const text of ["-5", "1.5", "31,59", "12x", "1e3", "9".repeat(17)]) {
    expect(parseInteger(text), text).toBeUndefined();
  }
  // Browsers compile an input's pattern with this flag, and ignore a pattern that fails.
  expect(new RegExp(`^(?:${INTEGER_PATTERN})$`, "v").test("3,159")).toBe(true);
});

test("ids are unsigned hex", () => {
  expect(["10276657743932975437", "-1"].map(idText)).toEqual(["8e9e05c52164694d", "f".repeat(16)]);
});
