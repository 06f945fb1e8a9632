import { expect, test } from "vitest";
import { bytesText, durationText, rateText, secondsText } from "./number-text.js";

test("figures have the digits that count", () => {
  expect([1, 999, 1_234, 99_960, 2_147_483_648].map(bytesText)).toEqual([
    ...["1 byte", "999 bytes", "1.23 kB", "100 kB", "2.15 GB"],
  ]);
  expect([0, 0.354, 1.26, 12.3, 1_234].map(durationText)).toEqual([
    ...["0 ms", "0.35 ms", "1.3 ms", "12 ms", "1.2 s"],
  ]);
  expect([0, 0.44, 3_210].map(rateText)).toEqual(["0/s", "0.4/s", "3,210/s"]);
  expect([0, 59, 3_600, 93_784].map(secondsText)).toEqual(["0 s", "59 s", "1 h", "1 d 2 h"]);
});
