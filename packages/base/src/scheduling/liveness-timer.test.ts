import { expect, test } from "vitest";
import { SimulatedClock } from "../sim/simulated-clock.ts";
import { startLivenessTimer } from "./liveness-timer.ts";

function waiting(delayMs: number) {
  const clock = new SimulatedClock();
  const silences: number[] = [];
  const timer = startLivenessTimer(clock, delayMs, () => silences.push(clock.nowMs()));
  return { clock, silences, timer };
}

test("silence is reported once, at the timeout", () => {
  const { clock, silences } = waiting(20_000);
  clock.advance(19_999);
  expect(silences).toEqual([]);
  clock.advance(60_000);
  expect(silences).toEqual([20_000]);
});

test("a pause of the process counts as only one part of the timeout", () => {
  const { clock, silences } = waiting(20_000);
  clock.advance(1_000);
  clock.stall(3_600_000);
  clock.advance(14_999);
  expect(silences).toEqual([]);
  clock.advance(1);
  expect(silences).toHaveLength(1);
});

test("a sign of life ends the wait", () => {
  const { clock, silences, timer } = waiting(20_000);
  clock.advance(19_999);
  timer.clear();
  clock.advance(60_000);
  expect(silences).toEqual([]);
});
