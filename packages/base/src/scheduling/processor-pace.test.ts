import { expect, test } from "vitest";
import { ProcessorPace } from "./processor-pace.js";

/** A job of 2 ms steps on one core, beside requests; what each takes, in shares of the limit. */
function sharesBeside(requests: number, coresMax = 0.5) {
  let nowMs = 0;
  let jobMs = 0;
  const pace = new ProcessorPace({
    nowMs: () => nowMs,
    processorUse: () => ({ usedMs: jobMs + nowMs * requests * coresMax, coresMax }),
  });
  while (jobMs < 10_000) {
    jobMs += 2;
    nowMs += 2;
    const restMs = pace.restMs(2);
    nowMs += restMs;
  }
  const job = jobMs / nowMs / coresMax;
  return { job, all: job + requests };
}

test.each([0, 0.2, 0.45])("a job takes what requests of %d leave of two thirds", (requests) => {
  for (const cores of [0.1, 0.5, 1]) expect(sharesBeside(requests, cores).all).toBeCloseTo(0.65);
});

test.each([0.64, 1])("requests of %d don't starve it", (requests) => {
  expect(sharesBeside(requests).job).toBeCloseTo(0.14);
});

test("far below the limit it never rests", () => {
  expect(sharesBeside(0.2, 4).job).toBe(1 / 4);
});

test("idle time is not saved up, a burst is not held against it for long, and a limit may go", () => {
  let [nowMs, usedMs, isLimited] = [0, 5_000, true];
  const pace = new ProcessorPace({
    nowMs: () => nowMs,
    processorUse: () => (isLimited ? { usedMs, coresMax: 1 } : undefined),
  });
  expect(pace.restMs(100)).toBe(0);
  nowMs += 60_000;
  expect(pace.restMs(100)).toBe(0);
  usedMs += 13;
  expect(pace.restMs(100)).toBeCloseTo(20);
  usedMs += 5_000;
  expect(pace.restMs(100)).toBe(200);
  isLimited = false;
  expect(pace.restMs(100)).toBe(0);
});
