import { expect, onTestFinished, test, vi } from "vitest";
import { limits } from "../limits.ts";
import { copyOf } from "../record/record-arena.ts";
import { openStore } from "../testing/open-store.ts";
import { putOf, rangeOf } from "../testing/requests.ts";
import { RevisionCache } from "./revision-cache.ts";

test("tells all revisions apart, however large", () => {
  const cache = new RevisionCache(5e5);
  const mains = [1, 2, 2 ** 31 + 1, 2 ** 32 + 1, 2 ** 43 + 1, 1e14, Number.MAX_SAFE_INTEGER];
  const revisions = mains.flatMap((main) => [0, 1, 1_024, 5e6].map((sub) => [main, sub] as const));
  for (const [main, sub] of revisions) {
    expect(cache.find(main, sub)).toBeUndefined();
    cache.offer(main, sub, Buffer.from(`${main}.${sub}`));
  }
  for (const [main, sub] of revisions) {
    expect(String(copyOf(cache.find(main, sub)!))).toBe(`${main}.${sub}`);
  }
});

test("a bound of nothing keeps nothing", () => {
  const cache = new RevisionCache(0);
  cache.offer(9, 0, Buffer.from("x"));
  expect([cache.has(9, 0), cache.usedBytes]).toEqual([false, 0]);
});

test.each([false, true])(
  "long records are cached at once unless reads are cheap: %s",
  async (isCheap) => {
    const filled = await openStore();
    filled.store.put(putOf("long", "x".repeat(limits.cheapRecordBytes)));
    filled.store.put(putOf("short", "x"));
    await filled.close();
    const { store, buffered, close } = await openStore({
      disk: filled.disk,
      hasCheapReads: isCheap,
    });
    onTestFinished(close);
    const reads = vi.spyOn(buffered, "engineRecord");
    for (let i = 0; i < 3; i++) await store.range(rangeOf({ key: "a", rangeEnd: "z" }));
    expect(reads.mock.calls.map(([main]) => main)).toEqual(isCheap ? [2, 3, 2, 2] : [2, 3]);
  },
);

test.each([
  { records: 200, keeps: true },
  { records: 2_000, keeps: false },
])("cheap records are kept only if most would hit: $records", ({ records, keeps }) => {
  const cache = new RevisionCache(1e6);
  const record = Buffer.alloc(2_000);
  let misses = 0;
  for (let i = 0; i < 6_000; i++) {
    if (cache.find(2 + (i % records), 0) !== undefined) continue;
    cache.offerCheap(2 + (i % records), 0, record);
    misses++;
  }
  expect([misses < 2_000, cache.usedBytes > 0]).toEqual([keeps, keeps]);
});
