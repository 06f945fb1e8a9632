import { getEventListeners } from "node:events";
import { expect, test } from "vitest";
import { SimulatedClock } from "../sim/simulated-clock.ts";
import { pause } from "./turn.ts";

test("a pause lasts its delay and leaves no listener", async () => {
  const clock = new SimulatedClock();
  const { signal } = new AbortController();
  const endedAt = pause(clock, 100, signal).then(() => clock.nowMs());
  const start = clock.nowMs();
  await clock.run(200);
  expect((await endedAt) - start).toBe(100);
  expect(getEventListeners(signal, "abort")).toEqual([]);
});

test("an abort ends a pause, also one that begins later, and leaves no timer", async () => {
  const clock = new SimulatedClock();
  const stop = new AbortController();
  const running = pause(clock, 100, stop.signal);
  stop.abort();
  await Promise.all([running, pause(clock, 100, stop.signal)]);
  expect(clock.nextDueMs()).toBeUndefined();
});
