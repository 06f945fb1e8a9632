import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { SharedTicker } from "./shared-ticker.ts";

function setUp() {
  const clock = new SimulatedClock();
  const startMs = clock.nowMs();
  const ticker = new SharedTicker(clock, 100);
  /** Starts a job that records when it runs. */
  const job = (periodMs: number) => {
    const times: number[] = [];
    const timer = ticker.every(periodMs, () => times.push(clock.nowMs() - startMs));
    return { times, timer };
  };
  return { clock, ticker, job };
}

test("jobs that start between ticks run on ticks, a whole period apart", () => {
  const { clock, job } = setUp();
  const first = job(500);
  clock.advance(30);
  const [each, half, second] = [job(100), job(500), job(1_000)];
  clock.advance(2_070);
  expect(first.times).toEqual([500, 1_000, 1_500, 2_000]);
  expect(each.times).toEqual(Array.from({ length: 21 }, (_, i) => 100 * (i + 1)));
  expect(half.times).toEqual([600, 1_100, 1_600, 2_100]);
  expect(second.times).toEqual([1_100, 2_100]);
});

test.each([10, 250, 1_100])("a period of %d ms has its own timer", (periodMs) => {
  const { clock, job } = setUp();
  job(100);
  clock.advance(33);
  const { times } = job(periodMs);
  clock.advance(2 * periodMs);
  expect(times).toEqual([33 + periodMs, 33 + 2 * periodMs]);
});

test.each([
  // The delays of a busy event loop don't add up.
  { gapMs: 300, half: [600, 1_200, 1_800, 2_400, 3_000] },
  // Node's timers may fire a little early by the monotonic clock, and no tick is lost by that.
  { gapMs: 99, half: [594] },
])("with ticks $gapMs ms apart", ({ gapMs, half }) => {
  const { clock, job } = setUp();
  const every = clock.every.bind(clock);
  vi.spyOn(clock, "every").mockImplementation((_, callback) => every(gapMs, callback));
  const jobs = [job(100), job(500)];
  clock.advance(10 * gapMs);
  expect(jobs[0]!.times).toHaveLength(10);
  expect(jobs[1]!.times).toEqual(half);
});

test("a callback clears and adds jobs, which then don't run in that tick", () => {
  const { clock, ticker, job } = setUp();
  let added: number[] = [];
  const timer = ticker.every(100, () => {
    timer.clear();
    cleared.timer.clear();
    added = job(100).times;
  });
  const cleared = job(100);
  const kept = job(100);
  clock.advance(200);
  expect([cleared.times, added, kept.times]).toEqual([[], [200], [100, 200]]);
});

test("the timer ends with the last job, and starts again with the next", () => {
  const { clock, job } = setUp();
  const { timer } = job(100);
  timer.clear();
  expect(clock.nextDueMs()).toBeUndefined();
  const { times } = job(200);
  timer.clear();
  clock.advance(400);
  expect(times).toEqual([200, 400]);
});
