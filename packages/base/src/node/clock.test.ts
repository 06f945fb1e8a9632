import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { nodeClock, TIMER_MS_MAX } from "./clock.js";

const HOUR_MS = 3_600_000;

// These timers do with a delay above the longest what Node's do: they fire after 1 ms.
beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test.each([
  ["the longest of Node", TIMER_MS_MAX],
  ["one more", TIMER_MS_MAX + 1],
  ["1000 hours", 1000 * HOUR_MS],
  ["ten years", 87_600 * HOUR_MS],
])("a delay of %s ends when it is due, once", (_name, delayMs) => {
  const fired = vi.fn();
  nodeClock.after(delayMs, fired);
  vi.advanceTimersByTime(delayMs - 1);
  expect(fired).toHaveBeenCalledTimes(0);
  vi.advanceTimersByTime(1);
  expect(fired).toHaveBeenCalledTimes(1);
  expect(vi.getTimerCount()).toBe(0);
});

test("a period of 1000 hours comes round until it is cleared, by its callback too", () => {
  const periodMs = 1000 * HOUR_MS;
  let count = 0;
  const timer = nodeClock.every(periodMs, () => {
    if (++count === 3) timer.clear();
  });
  vi.advanceTimersByTime(2 * periodMs - 1);
  expect(count).toBe(1);
  vi.advanceTimersByTime(1);
  expect(count).toBe(2);
  vi.advanceTimersByTime(5 * periodMs);
  expect(count).toBe(3);
  expect(vi.getTimerCount()).toBe(0);
});

test("the next turn comes under fake timers, too", async () => {
  expect(await new Promise((resolve) => nodeClock.soon(() => resolve("came")))).toBe("came");
});

test("a long delay is cleared at any time", () => {
  const fired = vi.fn();
  const timers = [1, 2, 3].map((turn) => nodeClock.after(turn * TIMER_MS_MAX + 5, fired));
  vi.advanceTimersByTime(TIMER_MS_MAX + 1);
  for (const timer of timers) timer.clear();
  for (const timer of timers) timer.clear();
  expect(vi.getTimerCount()).toBe(0);
  vi.advanceTimersByTime(5 * TIMER_MS_MAX);
  expect(fired).not.toHaveBeenCalled();
});

test("a delay without end sets no timer that ends", () => {
  const fired = vi.fn();
  const timer = nodeClock.after(Number.POSITIVE_INFINITY, fired);
  vi.advanceTimersByTime(20 * TIMER_MS_MAX);
  expect(fired).not.toHaveBeenCalled();
  timer.clear();
});

test("a time that has passed is no negative delay, of which Node would warn", () => {
  const set = vi.fn();
  vi.stubGlobal("setTimeout", set);
  nodeClock.after(-1.5, () => {});
  vi.unstubAllGlobals();
  expect(set).toHaveBeenCalledWith(expect.any(Function), 0);
});
