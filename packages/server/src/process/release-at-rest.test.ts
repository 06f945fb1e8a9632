import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { releaseAtRest } from "./release-at-rest.js";

/** @returns what lets times of ten seconds pass, each with this work, and tells the releases so far */
function watchedProcess() {
  const clock = new SimulatedClock();
  let [worked, served, released] = [0, 0, 0];
  const release = () => {
    released++;
    // Collecting garbage is work, too.
    worked += 100;
  };
  releaseAtRest({ clock, workedMs: () => worked, served: () => served, release });
  return (times: number, { workedMs = 30, requests = 1_000 } = {}) => {
    for (let i = 0; i < times; i++) {
      worked += workedMs;
      served += requests;
      clock.advance(10_000);
    }
    return released;
  };
}

test("memory is released twice after each time of work, not while that lasts", () => {
  const after = watchedProcess();
  expect(after(3, { workedMs: 5_000 })).toBe(0);
  expect(after(1)).toBe(1);
  expect(after(1)).toBe(1);
  expect(after(9)).toBe(2);
  expect(after(2, { workedMs: 1_000 })).toBe(2);
  expect(after(9)).toBe(4);
});

test("a member that only keeps in touch rests, but not one that serves or sends a snapshot", () => {
  const after = watchedProcess();
  expect(after(3, { workedMs: 300, requests: 1_000 })).toBe(0);
  expect(after(3, { workedMs: 5_000, requests: 0 })).toBe(0);
  expect(after(9, { workedMs: 300, requests: 2 })).toBe(2);
});
