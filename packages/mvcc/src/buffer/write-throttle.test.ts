import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { WriteThrottle } from "./write-throttle.ts";

const MIB = 2 ** 20;
const FULL = 64 * MIB;

/** A writer that rests `restMs` after each write, and an engine that commits 4 MiB each `commitMs`. */
function run({ writeBytes = MIB / 4, restMs = 1, commitMs = 100, full = FULL, totalMs = 20_000 }) {
  const clock = new SimulatedClock();
  const pace = new WriteThrottle(clock, full);
  let [written, committed, dueMs, longestWaitMs, mostBytes] = [0, 0, 1, 0, 0];
  for (let ms = 1; ms <= totalMs; ms++) {
    clock.advance(1);
    if (ms % commitMs === 0) committed = Math.min(written, committed + 4 * MIB);
    longestWaitMs = Math.max(longestWaitMs, ms - dueMs);
    if (ms < dueMs || pace.mustWait(written - committed, written)) continue;
    written += writeBytes;
    mostBytes = Math.max(mostBytes, written - committed);
    dueMs = ms + restMs;
  }
  return { committed, longestWaitMs, mostBytes };
}

test.each([40, 100, 400])("writes flow evenly into commits of %d ms, all full", (commitMs) => {
  const { committed, longestWaitMs, mostBytes } = run({ commitMs });
  expect(committed).toBe((20_000 / commitMs) * 4 * MIB);
  expect(longestWaitMs).toBeLessThan(commitMs / 8);
  expect(mostBytes).toBeLessThan(FULL);
});

test.each([4, 8, 16])("a buffer of %d MiB keeps the engine busy", (mebibytes) => {
  expect(run({ full: mebibytes * MIB }).committed).toBe(200 * 4 * MIB);
});

test("a light load does not notice an engine that stalls for 10 s", () => {
  const { longestWaitMs, mostBytes } = run({
    writeBytes: 50_000,
    restMs: 10,
    commitMs: Number.POSITIVE_INFINITY,
    totalMs: 10_000,
  });
  expect([longestWaitMs, mostBytes]).toEqual([0, 50e6]);
});

test.each([2_000, 20_000])("beside a hung engine the buffer is full after %d ms", (totalMs) => {
  expect(run({ commitMs: Number.POSITIVE_INFINITY, totalMs }).mostBytes).toBe(FULL + MIB / 4);
});

test("a huge revision holds up the next write only briefly", () => {
  const clock = new SimulatedClock();
  const pace = new WriteThrottle(clock, FULL);
  expect(pace.mustWait(17 * MIB, 17 * MIB)).toBe(false);
  expect(pace.mustWait(47 * MIB, 47 * MIB)).toBe(true);
  clock.advance(100);
  expect(pace.mustWait(47 * MIB, 47 * MIB)).toBe(false);
});

test("what was written before the buffer emptied is not waited for later", () => {
  const pace = new WriteThrottle(new SimulatedClock(), FULL);
  pace.mustWait(50 * MIB, 50 * MIB);
  expect(pace.mustWait(54 * MIB, 54 * MIB)).toBe(true);
  expect(pace.mustWait(0, 54 * MIB)).toBe(false);
  expect(pace.mustWait(20 * MIB, 74 * MIB)).toBe(false);
});
