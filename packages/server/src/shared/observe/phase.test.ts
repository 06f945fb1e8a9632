import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { Phase } from "./phase.ts";
import { recordingLogger } from "./testing/recording-logger.ts";

/** The seconds at which a search warns that goes through these waits. */
function warningsOf(...waits: (readonly [seconds: number, plannedSeconds: number])[]): number[] {
  const clock = new SimulatedClock();
  const warned: number[] = [];
  let second = 0;
  const logger = recordingLogger((level) => level === "warn" && warned.push(second));
  const phase = new Phase({ clock, logger });
  for (const [seconds, planned] of waits) {
    for (const end = second + seconds; second < end; second++, clock.advance(1_000))
      phase.enter("searching", `reason ${planned}`, planned * 1_000);
  }
  return warned;
}

test("a planned wait is no cause for a warning, unless it overruns", () => {
  expect(warningsOf([25, 0])).toEqual([10, 20]);
  expect(warningsOf([8, 0], [4, 4], [30, 30], [2, 0])).toEqual([]);
  expect(warningsOf([55, 30])).toEqual([40, 50]);
});

test("a planned wait that keeps beginning anew is warned of", () => {
  expect(warningsOf([4, 4], [4, 0], [4, 4], [4, 0], [4, 4])).toEqual([14]);
});
