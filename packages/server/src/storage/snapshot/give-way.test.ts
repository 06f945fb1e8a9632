import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { giveWay } from "./give-way.js";
import { SNAPSHOT_BUSY_MS, SNAPSHOT_REST_BYTES, SNAPSHOT_REST_MS } from "./limits.js";

test.each([
  ["never in a store that nobody uses", 0, 0],
  ["for a while after one request", 1, Math.ceil(SNAPSHOT_BUSY_MS / SNAPSHOT_REST_MS)],
  ["all along beside requests", 100, 100],
])("a snapshot rests %s", async (_, requestsMax, rests) => {
  const clock = new SimulatedClock();
  const after = clock.after.bind(clock);
  const rested = vi.spyOn(clock, "after").mockImplementation((delayMs, callback) => {
    queueMicrotask(() => clock.advance(delayMs));
    return after(delayMs, callback);
  });
  async function* chunks() {
    yield* new Array<Buffer>(100).fill(Buffer.alloc(SNAPSHOT_REST_BYTES));
  }
  let taken = 0;
  const requests = () => Math.min(taken, requestsMax);
  for await (const _ of giveWay(chunks(), { clock, requests })) taken++;
  expect(taken).toBe(100);
  expect(rested).toHaveBeenCalledTimes(rests);
});
