import type { Clock } from "@kvorum/base";
import { expect, test } from "vitest";
import { limits } from "../limits.ts";
import type { StoreState } from "../store-state.ts";
import { CompactionPace } from "./compaction-pace.ts";

const STEP_MS = 0.125;
const STEPS = 4_000;

interface Load {
  /** What others take of each turn of the event loop. */
  readonly turnMs: number;
  /** Requests in a millisecond of that. */
  readonly requestsOfMs: number;
  /** Revisions that have come since the compaction's own. */
  readonly revisions?: number;
  /** Revisions between the compaction before and this one. */
  readonly covered?: number;
  /** Records that come once it has begun, and those that the store has before. */
  readonly put?: number;
  readonly held?: number;
  readonly putBytes?: number;
  readonly coresMax?: number;
}

/** Work of 500 ms beside a load, on a clock that only the two of them move. */
async function workBeside({
  turnMs,
  requestsOfMs,
  revisions = 0,
  covered = 0,
  put = 0,
  held = 0,
  putBytes = 0,
  coresMax,
}: Load) {
  let nowMs = 0;
  const counters = { puts: 0, deletes: 0, ranges: 0, txns: 0 };
  const after = (delayMs: number, callback: () => void) => {
    const othersMs = Math.max(1, Math.ceil(delayMs / turnMs)) * turnMs;
    nowMs += othersMs;
    counters.puts += othersMs * requestsOfMs;
    queueMicrotask(callback);
  };
  const clock = { nowMs: () => nowMs, after, soon: (callback: () => void) => after(0, callback) };
  const cpuUse = () => (coresMax ? { usedMs: steps * STEP_MS, coresMax } : undefined);
  const state = {
    clock: { ...clock, cpuUse } as Clock,
    counters,
    currentRevision: covered + revisions,
    records: { sizes: { totalPut: { count: held, bytes: 0 }, heldCount: held, heldBytes: 0 } },
    index: { liveKeys: 1 },
  };
  const slices: number[] = [];
  let steps = 0;
  const step = (): boolean => {
    nowMs += STEP_MS;
    return ++steps === STEPS;
  };
  const job = { revision: covered, previousRevision: 0, askedAt: covered };
  const pace = new CompactionPace(state as StoreState, job);
  state.records.sizes.totalPut.count += put;
  state.records.sizes.totalPut.bytes += putBytes;
  await pace.repeat(step, (ms) => slices.push(ms));
  return { longestMs: Math.max(...slices), share: (STEPS * STEP_MS) / nowMs };
}

test("beside few requests a compaction works all the time, in short slices", async () => {
  const { longestMs, share } = await workBeside({ turnMs: 0.05, requestsOfMs: 1 });
  expect(longestMs).toBeCloseTo(limits.compactionSliceMs);
  expect(share).toBeGreaterThan(0.9);
});

test("a compaction stays below a CPU limit, unless it is urgent", async () => {
  const load = { turnMs: 0.05, requestsOfMs: 1, coresMax: 0.5 };
  expect((await workBeside(load)).share).toBeCloseTo(0.325);
  const revisions = 3 * limits.compactionPatienceMin;
  expect((await workBeside({ ...load, revisions })).share).toBeGreaterThan(0.9);
  expect((await workBeside({ ...load, putBytes: 100e6 })).share).toBeGreaterThan(0.9);
});

test.each([1, 5, 20])(
  "a compaction takes a seventh of a busy event loop whose turns last %d ms",
  async (turnMs) => {
    const { share } = await workBeside({ turnMs, requestsOfMs: 100 });
    expect(share).toBeCloseTo(1 / (1 + limits.compactionPauseFactor), 2);
  },
);

test("far behind the writes a compaction takes whole slices, without pauses", async () => {
  const revisions = 2 * limits.compactionPatienceMin;
  const { longestMs, share } = await workBeside({ turnMs: 1, requestsOfMs: 100, revisions });
  expect(longestMs).toBe(limits.compactionSliceSteps * STEP_MS);
  expect(share).toBe(longestMs / (longestMs + 1));
});

test("the compaction of many revisions has more time", async () => {
  const load = { turnMs: 1, requestsOfMs: 10, revisions: 2 * limits.compactionPatienceMin };
  expect((await workBeside(load)).share).toBeGreaterThan(0.5);
  expect((await workBeside({ ...load, covered: 3_600_000 })).share).toBeLessThan(0.2);
});

test("many records in few revisions also hurry a compaction, unless it covers many older ones", async () => {
  const load = { turnMs: 1, requestsOfMs: 10, put: 2 * limits.compactionPatienceMin };
  expect((await workBeside(load)).share).toBeGreaterThan(0.5);
  expect((await workBeside({ ...load, held: 3_600_000 })).share).toBeLessThan(0.2);
});
