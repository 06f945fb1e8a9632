import { expect, test } from "vitest";
import type { StoreEvent } from "../types.js";
import { loggedRevision } from "./event-log.js";
import { watchLimits } from "./limits.js";
import { SliceCache } from "./slice-cache.js";
import { ManualClock } from "./testing/manual-clock.js";

test.each([
  { bytes: 100, kept: watchLimits.shortSlicesMax },
  { bytes: 1 << 20, kept: 23 },
  { bytes: 16 << 20, kept: watchLimits.slicesMax },
])("of reads with $bytes bytes the last $kept are kept", ({ bytes, kept }) => {
  const cache = new SliceCache(new ManualClock());
  const events = [{ type: "put", key: "k", kv: Buffer.alloc(bytes) } as unknown as StoreEvent];
  const mains = Array.from({ length: 100 }, (_, i) => i + 1);
  for (const main of mains) {
    cache.add({ from: main, next: main + 1, revisions: [loggedRevision({ main, events })] });
  }
  const found = mains.filter((main) => cache.find(main, { compactRevision: 0 }) !== undefined);
  expect(found).toEqual(mains.slice(-kept));
});
