import { expect, test } from "vitest";
import type { StoreEvent, WatchSource } from "../types.js";
import { loggedRevision } from "./event-log.js";
import { watchLimits } from "./limits.js";
import { SliceCache } from "./slice-cache.js";
import { ManualClock } from "./testing/manual-clock.js";

const putOf = (bytes: number) =>
  ({ type: "put", key: "k", kv: Buffer.alloc(bytes), revision: {} }) as unknown as StoreEvent;

test.each([
  { bytes: 100, kept: watchLimits.shortSlicesMax },
  { bytes: 1 << 20, kept: 47 },
  { bytes: 20 << 20, kept: watchLimits.slicesMax },
])("of reads with $bytes bytes the last $kept are kept", ({ bytes, kept }) => {
  const cache = new SliceCache(new ManualClock());
  const events = [putOf(bytes)];
  const mains = Array.from({ length: 100 }, (_, i) => i + 1);
  for (const main of mains) {
    cache.add({ from: main, next: main + 1, revisions: [loggedRevision({ main, events })] });
  }
  const found = mains.filter((main) => cache.find(main, { compactRevision: 0 }) !== undefined);
  expect(found).toEqual(mains.slice(-kept));
});

test("reads go when the old values of their events have made them long", () => {
  const cache = new SliceCache(new ManualClock());
  const store = { compactRevision: 0 };
  const source = { keyValueAt: () => Buffer.alloc(16_000) } as unknown as WatchSource;
  const events = Array.from({ length: 1_000 }, () => putOf(10));
  const revisions = [1, 2, 3, 4].map((main) => loggedRevision({ main, events }));
  for (const one of revisions) cache.add({ from: one.main, next: one.main + 1, revisions: [one] });
  for (const logged of revisions.flatMap(({ events }) => events)) logged.withPrevious(source);
  for (let i = 0; i < watchLimits.sliceFindsPerTrim; i++) cache.find(4, store);
  expect(cache.find(1, store)).toBeUndefined();
  expect(cache.find(2, store)).toBeDefined();
});
