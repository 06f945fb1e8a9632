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

test("it takes the times that kvorumctl takes, and says what is wrong with others", () => {
  const typed = ["2027-01-03 14:05 +0100", "2027-01-03 13:05 UTC", "@1798981500"];
  expect(typed.map(parseTarget)).toEqual(Array(3).fill({ timeMs: Date.UTC(2027, 0, 3, 13, 5) }));
  expect(parseTarget("1min")).toEqual({ agoMs: 60_000 });
  expect(() => parseTarget("2027-02-30 10:00")).toThrow("does not exist");
});

test.each(["", "0", "0m", "-3", "yesterday", "2027-01-03"])("%j is refused", (text) => {
  expect(() => parseTarget(text)).toThrow(`"${text}" is no revision or time`);
});
