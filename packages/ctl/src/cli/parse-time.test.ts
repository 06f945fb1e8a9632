import { expect, test } from "vitest";
import { parseTime } from "./parse-time.js";

const NOON = Date.UTC(2027, 0, 3, 12);

test.each([
  ["2027-01-03T12:00:00Z", NOON],
  ["2027-01-03t12:00:00.25z", NOON + 250],
  ["2027-01-03 13:00:00+01:00", NOON],
  ["2d1h", NOON - 49 * 3_600_000],
  ["1m30s", NOON - 90_000],
])("reads %s", (text, timeMs) => {
  expect(parseTime("to-time", text, NOON)).toBe(timeMs);
});

test.each([
  ["yesterday", "is no time"],
  ["-10m", "is no time"],
  ["2027-01-03T12:00:00", "has no time zone"],
  ["2027-02-30T12:00:00Z", "names a day"],
  ["2027-01-03T25:00:00Z", "names a day"],
])("refuses %s", (text, why) => {
  expect(() => parseTime("to-time", text, NOON)).toThrow(`--to-time "${text}" ${why}`);
});
