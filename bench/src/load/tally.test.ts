import { expect, it } from "vitest";
import { resultOf } from "./load-result.ts";
import { mergeResults } from "./merge-results.ts";
import { Tally, TIMELINE_POINTS_MAX } from "./tally.ts";

/** A call of 1 ms in every millisecond, but the one at 700 ms takes 500 ms. */
function resultAfter(untilMs: number) {
  const tally = new Tally(1);
  tally.measure(0, untilMs);
  for (let ms = 0; ms < untilMs; ms++) tally.success(ms - (ms === 700 ? 500 : 1), ms);
  return resultOf(tally, { seconds: untilMs / 1000, untilMs });
}

it("bounds the timeline of a long run, and keeps its rate and its stall", () => {
  const { timeline } = resultAfter(3 * TIMELINE_POINTS_MAX);
  expect(timeline.map(({ atMs }) => atMs)).toEqual(Array.from({ length: 900 }, (_, i) => 4 * i));
  expect(new Set(timeline.map(({ ratePerSecond }) => ratePerSecond))).toEqual(new Set([1000]));
  expect(timeline.filter(({ p99Us }) => p99Us > 400_000)).toMatchObject([{ atMs: 700 }]);
});

it("merges a timeline that was halved with one that was not", () => {
  const { timeline } = mergeResults([-1, 0].map((more) => resultAfter(TIMELINE_POINTS_MAX + more)));
  expect(timeline.filter(({ p99Us }) => p99Us > 400_000)).toMatchObject([{ atMs: 700 }]);
});
