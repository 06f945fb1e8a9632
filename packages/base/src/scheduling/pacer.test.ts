import { expect, test, vi } from "vitest";
import { SimulatedClock } from "../sim/simulated-clock.ts";
import { throttledMs } from "./meters.ts";
import { Pacer } from "./pacer.ts";

/** A job of 2 ms steps on one core, beside requests; what each takes, in shares of the limit. */
function sharesBeside(requests: number, coresMax = 0.5) {
  let nowMs = 0;
  let jobMs = 0;
  const pace = new Pacer("compaction", {
    after: vi.fn(),
    nowMs: () => nowMs,
    cpuUse: () => ({ usedMs: jobMs + nowMs * requests * coresMax, coresMax }),
  });
  while (jobMs < 10_000) {
    jobMs += 2;
    nowMs += 2;
    const restMs = pace.cpuSleepMs(2);
    nowMs += restMs;
  }
  const job = jobMs / nowMs / coresMax;
  return { job, all: job + requests };
}

test.each([0, 0.2, 0.45])(
  "a job uses what a request load of %d leaves of two thirds of the CPU limit",
  (requests) => {
    for (const cores of [0.1, 0.5, 1]) expect(sharesBeside(requests, cores).all).toBeCloseTo(0.65);
  },
);

test.each([0.64, 1])("a request load of %d does not starve a job", (requests) => {
  expect(sharesBeside(requests).job).toBeCloseTo(0.14);
});

test("far below the CPU limit a job never sleeps", () => {
  expect(sharesBeside(0.2, 4).job).toBe(1 / 4);
});

test("idle time is not saved up, a burst is soon forgotten, and the limit may be removed", () => {
  let [nowMs, usedMs, isLimited] = [0, 5_000, true];
  const pace = new Pacer("compaction", {
    after: vi.fn(),
    nowMs: () => nowMs,
    cpuUse: () => (isLimited ? { usedMs, coresMax: 1 } : undefined),
  });
  expect(pace.cpuSleepMs(100)).toBe(0);
  nowMs += 60_000;
  expect(pace.cpuSleepMs(100)).toBe(0);
  usedMs += 13;
  expect(pace.cpuSleepMs(100)).toBeCloseTo(20);
  usedMs += 5_000;
  expect(pace.cpuSleepMs(100)).toBe(200);
  isLimited = false;
  expect(pace.cpuSleepMs(100)).toBe(0);
});

test.each([
  { ratio: 2, coresMax: 64, sleepMs: 20 },
  { ratio: 2, coresMax: 0.5, sleepMs: 133 },
  { ratio: 0.1, coresMax: 0.5, sleepMs: 13 },
  { ratio: 0, coresMax: 0.5, sleepMs: 0 },
])("10 ms at ratio $ratio on $coresMax cores: $sleepMs ms", ({ ratio, coresMax, sleepMs }) => {
  let usedMs = 0;
  const cpuUse = () => ({ usedMs, coresMax });
  const pacer = new Pacer("checkpoint", Object.assign(new SimulatedClock(), { cpuUse }));
  pacer.cpuSleepMs(0);
  usedMs = 100;
  expect(Math.round(pacer.sleepMsAfter(10, ratio))).toBe(sleepMs);
});

test("a sleep counts as throttled time until it is woken", async () => {
  const clock = new SimulatedClock();
  const pacer = new Pacer("defragmentation", clock);
  const beforeMs = throttledMs.defragmentation;
  const whole = pacer.pace(10, 2);
  await clock.run(100);
  await whole;
  const woken = pacer.sleep(1_000);
  await clock.run(5);
  pacer.wake();
  await woken;
  await clock.run(2_000);
  expect(throttledMs.defragmentation - beforeMs).toBeCloseTo(25);
});
