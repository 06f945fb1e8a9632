import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { nodeClock, readCpuLimit, TIMER_MS_MAX } from "./clock.ts";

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

test("an interval of 1000 hours repeats until it is cleared, also by its own callback", () => {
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

test("an infinite delay sets no timer that fires", () => {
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

const NONE = Number.POSITIVE_INFINITY;

const version1 = (group: string, quota: number) => ({
  [`cpu${group}/cpu.cfs_quota_us`]: `${quota}`,
  [`cpu${group}/cpu.cfs_period_us`]: "100000",
});

test.each<[string, string, Record<string, string>, number]>([
  ["a system without control groups", "", {}, NONE],
  ["a container", "0::/", { "cpu.max": "50000 100000" }, 0.5],
  ["one without a limit", "0::/", { "cpu.max": "max 100000" }, NONE],
  [
    "a unit of systemd",
    "0::/a.slice/b.service",
    { "a.slice/b.service/cpu.max": "15000 10000" },
    1.5,
  ],
  [
    "a stricter group above",
    "0::/a/b",
    { "a/b/cpu.max": "2000 1000", "a/cpu.max": "1000 4000" },
    0.25,
  ],
  ["a group with colons", "0::/a:cri:b", { "a:cri:b/cpu.max": "100000 100000" }, 1],
  ["version 1", "3:cpuset:/c\n2:cpuacct:/b\n1:cpu:/a\n0::/", version1("/a", 30_000), 0.3],
  ["version 1 without a limit", "1:cpu:/a", version1("/a", -1), NONE],
  ["a container that is told the host's path", "4:cpu,cpuacct:/docker/a", version1("", 200_000), 2],
])("the limit of %s", (_, groups, files, cores) => {
  const read = (path: string) => {
    const text = path === "/proc/self/cgroup" ? groups : files[path.replace("/sys/fs/cgroup/", "")];
    return text ? `${text}\n` : "";
  };
  expect(readCpuLimit(read)).toBe(cores);
});
