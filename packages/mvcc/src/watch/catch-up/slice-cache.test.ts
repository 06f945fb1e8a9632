import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import type { StoreEvent, WatchSource } from "../../types.ts";
import { watchLimits } from "../limits.ts";
import { FakeOutput } from "../testing/fake-output.ts";
import { createRequest } from "../testing/requests.ts";
import { StreamHarness } from "../testing/stream-harness.ts";
import { EventLog, type LogSlice } from "./event-log.ts";
import { SliceCache } from "./slice-cache.ts";

const putOf = (bytes: number) =>
  ({ type: "put", key: "k", kv: Buffer.alloc(bytes), revision: {} }) as unknown as StoreEvent;

const UPDATES = Array.from({ length: 1_000 }, () => putOf(10));
const OLD_VALUE = Buffer.alloc(16_000);

/** Encodes all events with their old values. @returns how much of that they keep */
function encodeAll({ revisions }: LogSlice): number {
  const source = { keyValueAt: () => OLD_VALUE } as unknown as WatchSource;
  const all = revisions.flatMap(({ events }) => events);
  for (const logged of all) logged.withPrevious(source);
  return all.reduce((sum, { keptBytes }) => sum + keptBytes, 0);
}

test.each([
  { bytes: 100, kept: watchLimits.shortSlicesMax },
  { bytes: 1 << 20, kept: 47 },
  { bytes: 20 << 20, kept: watchLimits.slicesMax },
])("of reads with $bytes bytes the last $kept are kept", ({ bytes, kept }) => {
  const cache = new SliceCache(new SimulatedClock());
  const events = [putOf(bytes)];
  const mains = Array.from({ length: 100 }, (_, i) => i + 1);
  for (const main of mains) {
    cache.add({ from: main, next: main + 1, revisions: [{ main, events }] });
  }
  const found = mains.filter((main) => cache.find(main, { compactRevision: 0 }) !== undefined);
  expect(found).toEqual(mains.slice(-kept));
});

test("cached reads are dropped when the previous values of their events make them large", () => {
  const cache = new SliceCache(new SimulatedClock());
  const store = { compactRevision: 0 };
  const slices = [1, 2, 3, 4].map((main) =>
    cache.add({ from: main, next: main + 1, revisions: [{ main, events: UPDATES }] }),
  );
  slices.forEach(encodeAll);
  cache.find(4, store);
  expect(cache.find(1, store)).toBeUndefined();
  expect(cache.find(2, store)).toBeDefined();
});

const KEPT_BYTES_MAX = watchLimits.keptWireBytesMax + 2 * OLD_VALUE.length;

test("one cached read keeps a bounded part of its previous values", () => {
  const revisions = [1, 2, 3].map((main) => ({ main, events: UPDATES }));
  const slice = new SliceCache(new SimulatedClock()).add({ from: 1, next: 4, revisions });
  expect(encodeAll(slice)).toBeLessThan(KEPT_BYTES_MAX);
});

test("recent revisions keep a bounded part of their previous values, and dropped ones free it", () => {
  const log = new EventLog();
  log.keepLong();
  for (const from of [1, 4]) {
    for (let main = from; main < from + 3; main++) log.append({ main, events: UPDATES });
    const kept = encodeAll(log.since(from, { currentRevision: from + 2, compactRevision: 0 })!);
    expect(kept).toBeGreaterThanOrEqual(watchLimits.keptWireBytesMax);
    expect(kept).toBeLessThan(KEPT_BYTES_MAX);
    log.clear();
  }
});

test.each([
  { where: "that a stalled watcher awaits are kept", stalledAt: 1_002, at: 2_002, isKept: true },
  { where: "just before the present are kept", stalledAt: 2, at: 7_002, isKept: true },
  { where: "far from either are dropped", stalledAt: 2, at: 5_002, isKept: false },
])("passed reads $where", async ({ stalledAt, at, isKept }) => {
  const harness = new StreamHarness();
  const { store } = harness;
  for (let i = 0; i < 9_500; i++) store.put("a", "x");
  const stalled = new FakeOutput();
  stalled.accepts = () => false;
  harness.open(stalled).create(createRequest("a", { startRevision: stalledAt }));
  harness.create("a", { startRevision: 2 });
  const reads = vi.spyOn(store, "pastEvents");
  const readsAt = () => reads.mock.calls.filter(([from]) => from === at).length;
  await harness.settle();
  harness.create("a", { startRevision: at });
  await harness.settle();
  expect(readsAt()).toBe(isKept ? 1 : 2);
});
