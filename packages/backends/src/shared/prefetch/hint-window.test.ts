import { expect, test } from "vitest";
import { HINT_GROUP_MIN, HINT_QUEUE_MS } from "../limits.ts";
import { HintWindow } from "./hint-window.ts";
import { ReadAhead } from "./read-ahead.ts";

const PAGE_BYTES = 4_096;
const SCATTERED = Array.from({ length: 3_000 }, (_, i) => 7 * i);

/** A disk that begins a read every `readMs`, and has it `latencyMs` later. */
function readAheadOn(
  { readMs, latencyMs, firstMs }: { readMs: number; latencyMs: number; firstMs?: number },
  isUrgent = false,
) {
  const arrivals = new Map<number, number>();
  let [nowMs, freeMs, queueMsMax] = [0, 0, 0];
  const advise = (_: number, position: number) => {
    freeMs = Math.max(freeMs, nowMs) + readMs;
    queueMsMax = Math.max(queueMsMax, freeMs - nowMs);
    const isFirst = firstMs !== undefined && arrivals.size < HINT_GROUP_MIN;
    arrivals.set(position, isFirst ? firstMs : freeMs + latencyMs);
  };
  const awaitPage = (_: number, position: number) => {
    nowMs = Math.max(nowMs, arrivals.get(position) ?? expect.fail("no hint was given for it"));
  };
  const window = new HintWindow({ clock: { nowMs: () => nowMs }, awaitPage });
  const readAhead = new ReadAhead({ warn: expect.fail, isUrgent, advise, window });
  readAhead.advisePages({ descriptor: -1, pageBytes: PAGE_BYTES }, SCATTERED);
  expect([...arrivals.keys()]).toEqual(SCATTERED.map((page) => page * PAGE_BYTES));
  return { queueMsMax, tookMs: freeMs + latencyMs };
}

test.each([
  { perSecond: 3_000, latencyMs: 0, busyMin: 0.9 },
  { perSecond: 3_000, latencyMs: 0.9, busyMin: 0.9 },
  { perSecond: 16_000, latencyMs: 0.9, busyMin: 0.8 },
  { perSecond: 5_000, latencyMs: 5, busyMin: 0.6 },
  { perSecond: 100_000, latencyMs: 0.1, busyMin: 0.8 },
])(
  "a disk of $perSecond reads a second, $latencyMs ms away, has work and a short queue",
  ({ perSecond, latencyMs, busyMin }) => {
    const readMs = 1_000 / perSecond;
    const { queueMsMax, tookMs } = readAheadOn({ readMs, latencyMs });
    expect(queueMsMax).toBeLessThan(2 * HINT_QUEUE_MS);
    expect((SCATTERED.length * readMs) / tookMs).toBeGreaterThan(busyMin);
  },
);

test("a disk that takes long for each read gets the smallest groups", () => {
  expect(readAheadOn({ readMs: 8, latencyMs: 0 }).queueMsMax).toBeLessThanOrEqual(
    8 * (2 * HINT_GROUP_MIN + 1),
  );
});

test("one quick group does not keep the groups small for good", () => {
  const disk = { readMs: 0.2, latencyMs: 5 };
  const { tookMs, queueMsMax } = readAheadOn({ ...disk, firstMs: 0.1 });
  expect(tookMs).toBeLessThan(1.25 * readAheadOn(disk).tookMs);
  expect(queueMsMax).toBeLessThan(2 * HINT_QUEUE_MS);
});

test("what requests wait for is asked for at once", () => {
  expect(readAheadOn({ readMs: 1, latencyMs: 0 }, true).queueMsMax).toBe(SCATTERED.length);
});
