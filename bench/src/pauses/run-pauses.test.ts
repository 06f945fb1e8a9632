import { expect, it } from "vitest";
import { resultSince } from "./run-pauses.ts";
import type { Put } from "./steady-writer.ts";

const acknowledged = (startedMs: number, endedMs: number): Put => ({
  key: "k",
  startedMs,
  outcome: { endedMs, revision: 2 },
});

it("finds the longest time between two acknowledgements, in whatever order the puts began", () => {
  const puts = [acknowledged(0, 5), acknowledged(1000, 1400), acknowledged(1005, 1010)];
  expect(resultSince(1000, puts)).toMatchObject({ count: 2, figures: { pauseMs: 390 } });
});

it("counts a pause from the disruption on, and a failed put does not end it", () => {
  const puts: Put[] = [
    { key: "refused", startedMs: 1100, outcome: "failed" },
    { key: "overdue", startedMs: 1200 },
    acknowledged(1300, 1700),
  ];
  expect(resultSince(1000, puts).figures).toEqual({ pauseMs: 700, failedPuts: 2 });
});
