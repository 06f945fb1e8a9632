import { expect, test } from "vitest";
import { goDuration } from "./go-duration.ts";

test.each([
  [0, "0s"],
  [0.000007, "7ns"],
  [0.0005, "500ns"],
  [0.0015, "1.5\u00b5s"],
  [21.130663, "21.130663ms"],
  [100, "100ms"],
  [1_500, "1.5s"],
  [-60_000, "-1m0s"],
  [90_000, "1m30s"],
  [3_600_000, "1h0m0s"],
])("%d ms as Go prints it: %s", (durationMs, text) => {
  expect(goDuration(durationMs)).toBe(text);
});
