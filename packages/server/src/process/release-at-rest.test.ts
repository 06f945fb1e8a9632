import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { releaseAtRest } from "./release-at-rest.js";

test("memory is released twice after each time of work, not while that lasts", () => {
  const clock = new SimulatedClock();
  let worked = 0;
  let released = 0;
  const release = () => {
    released++;
    // Collecting garbage is work, too.
    worked += 100;
  };
  releaseAtRest({ clock, workedMs: () => worked, release });
  const after = (tenSeconds: number, workedMs: number) => {
    for (let i = 0; i < tenSeconds; i++) {
      worked += workedMs;
      clock.advance(10_000);
    }
    return released;
  };
  expect(after(3, 5_000)).toBe(0);
  expect(after(1, 30)).toBe(1);
  expect(after(1, 30)).toBe(1);
  expect(after(9, 30)).toBe(2);
  expect(after(2, 1_000)).toBe(2);
  expect(after(9, 30)).toBe(4);
});
