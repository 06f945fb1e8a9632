import { expect, test } from "vitest";
import { parseToTime } from "../ctl/diagnostics/revision-at-time.ts";
import { parseTimeFlag } from "./parse-time.ts";

test.each([
  ["yesterday", "is no time"],
  ["2027-01-03T12:00:00", "has no time zone"],
  ["2027-02-30T12:00:00Z", "names a day"],
])("refuses %s", (text, why) => {
  expect(() => parseTimeFlag("to-time", text)).toThrow(`--to-time "${text}" ${why}`);
});

test.each([
  ["1min", { agoMs: 60_000 }],
  ["1d", { agoMs: 86_400_000 }],
  ["0s", { agoMs: 1 }],
  ["2027-01-03 13:00 +0100", { timeMs: Date.UTC(2027, 0, 3, 12) }],
])("revert leaves an age to the member's clock: %s", (text, query) => {
  expect(parseToTime(text)).toEqual(query);
});
