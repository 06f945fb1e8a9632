import { expect, test } from "vitest";
import { parseTarget } from "./revert-target.js";

test("a target is a revision, a duration, or a time in the browser's zone or its own", () => {
  const typed = [" 3,159", "1h30m", "2027-01-03 14:05", "2027-01-03T14:05:09+01:00"];
  expect(typed.map(parseTarget)).toEqual([
    { revision: 3_159 },
    { agoMs: 5_400_000 },
    { timeMs: new Date(2027, 0, 3, 14, 5).getTime() },
    { timeMs: Date.UTC(2027, 0, 3, 13, 5, 9) },
  ]);
});

test.each(["", "0", "0m", "-3", "10 minutes", "2027-02-30 10:00", "2027-01-03"])(
  "%j is refused",
  (text) => {
    expect(() => parseTarget(text)).toThrow(`"${text}" is no revision or time`);
  },
);
