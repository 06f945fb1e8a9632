import { afterEach, expect, it, vi } from "vitest";
import { Tally } from "../../load/tally.ts";
import type { Call } from "../../wire/call.ts";
import type { ClientConnection } from "../../wire/connection.ts";
import { awaitEvents, openWatch, SILENCE_MS } from "./watching.ts";

afterEach(() => void vi.useRealTimers());

it("a watch that ends before it is created fails the run", async () => {
  const connection = {
    start: (call: Call) => call.onEnd(14, "no leader", connection),
    flush: () => undefined,
  } as unknown as ClientConnection;
  const range = { watchers: 1, key: Buffer.from("k"), rangeEnd: Buffer.alloc(0) };
  const opened = openWatch(connection, { ...range, onEvents: vi.fn(), onFault: vi.fn() });
  await expect(opened).rejects.toThrow("status 14: no leader");
});

it("events are waited for while they come, and the others are errors", async () => {
  vi.useFakeTimers();
  const tally = new Tally(100);
  let missing = 5;
  const waited = awaitEvents(tally, () => missing);
  for (; missing > 2; missing--) await vi.advanceTimersByTimeAsync(SILENCE_MS / 2);
  await vi.advanceTimersByTimeAsync(2 * SILENCE_MS);
  await waited;
  expect([...tally.errors]).toEqual([["an event is missing", 2]]);
});
