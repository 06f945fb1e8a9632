import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import {
  SNAPSHOT_BUSY_MS,
  SNAPSHOT_BYTES_PER_MS_MIN,
  SNAPSHOT_PAUSE_BYTES,
  SNAPSHOT_PAUSE_MS,
} from "./limits.ts";
import { paceSnapshot } from "./pace-snapshot.ts";

/** Returns the pauses in a snapshot of 100 chunks, each of which takes 3 ms of CPU time. */
async function restsOf(requestsMax: number, coresMax?: number): Promise<number[]> {
  const cpuUse = () => (coresMax ? { usedMs: 3 * taken, coresMax } : undefined);
  const clock = Object.assign(new SimulatedClock(), { cpuUse });
  const after = clock.after.bind(clock);
  const rested = vi.spyOn(clock, "after").mockImplementation((delayMs, callback) => {
    queueMicrotask(() => clock.advance(delayMs));
    return after(delayMs, callback);
  });
  async function* chunks() {
    yield* new Array<Buffer>(100).fill(Buffer.alloc(SNAPSHOT_PAUSE_BYTES));
  }
  let taken = 0;
  const requests = () => Math.min(taken, requestsMax);
  for await (const _ of paceSnapshot(chunks(), { clock, requests })) taken++;
  expect(taken).toBe(100);
  return rested.mock.calls.map(([delayMs]) => delayMs);
}

test.each([
  ["never in a store that nobody uses", 0, 0],
  ["for a while after one request", 1, Math.ceil(SNAPSHOT_BUSY_MS / SNAPSHOT_PAUSE_MS)],
  ["all along beside requests", 100, 100],
])("a snapshot rests %s", async (_, requestsMax, rests) => {
  expect(await restsOf(requestsMax)).toEqual(new Array(rests).fill(SNAPSHOT_PAUSE_MS));
});

test("under a CPU limit a snapshot pauses longer for requests, but not so long that it is spooled", async () => {
  expect(await restsOf(0, 0.5)).toEqual([]);
  expect((await restsOf(100, 0.5)).at(-1)).toBeGreaterThan(3 / 0.5);
  const longestMs = Math.max(...(await restsOf(100, 0.01)));
  expect(SNAPSHOT_PAUSE_BYTES / longestMs).toBeGreaterThan(SNAPSHOT_BYTES_PER_MS_MIN);
});
