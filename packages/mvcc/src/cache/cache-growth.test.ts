import { createPrng } from "@kvorum/base";
import { describe, expect, test } from "vitest";
import { cacheGrowth } from "../limits.ts";
import { encodeKeyValue } from "../record/key-value.ts";
import { LatestRecords } from "./latest-records.ts";
import { RevisionCache } from "./revision-cache.ts";

const LIMIT_BYTES = 16 * 1024 ** 2;
const VALUE = Buffer.alloc(2_000);
/** Records that fill about 70 % of the limit. */
const FITTING = 5_500;

interface Opened {
  readonly cache: { readonly usedBytes: number; clear(): void };
  /** @returns whether it was a hit */
  read(id: number): boolean;
}

function openRevisionCache(): Opened {
  const cache = new RevisionCache(LIMIT_BYTES);
  const read = (id: number): boolean => {
    if (cache.find(id + 2, 0) !== undefined) return true;
    cache.offer(id + 2, 0, VALUE);
    return false;
  };
  return { cache, read };
}

function openLatest(value = VALUE): Opened {
  const cache = new LatestRecords(LIMIT_BYTES);
  const read = (id: number): boolean => {
    const key = Buffer.from(`key ${id}`);
    if (cache.find(key, 0, key.length)) return true;
    const fields = { createRevision: 1, modRevision: 1, version: 1, lease: 0n };
    cache.add(key, encodeKeyValue({ key, value, ...fields }));
    return false;
  };
  return { cache, read };
}

function missesOf({ read }: Opened, count: number, idOf: (i: number) => number): number {
  let misses = 0;
  for (let i = 0; i < count; i++) if (!read(idOf(i))) misses++;
  return misses;
}

describe.each([
  ["reads by revision", () => openRevisionCache()],
  ["gets", () => openLatest()],
])("the cache of %s", (_, open) => {
  test("stays small for records that are read once, also beside a hot set", () => {
    const opened = open();
    missesOf(opened, 4 * FITTING, (i) => (i % 2 === 0 ? i % 20 : 20 + i));
    expect(opened.cache.usedBytes).toBeLessThan(2 * cacheGrowth.startBytes);
  });

  test("grows for records that are read again in order, and starts small once cleared", () => {
    const opened = open();
    missesOf(opened, 3 * FITTING, (i) => i % FITTING);
    expect(missesOf(opened, FITTING, (i) => i)).toBeLessThan(FITTING / 20);
    opened.cache.clear();
    missesOf(opened, FITTING, (i) => FITTING + i);
    expect(opened.cache.usedBytes).toBeLessThan(2 * cacheGrowth.startBytes);
  });

  test("grows to its limit, and no further, for random reads of more than fits", () => {
    const opened = open();
    const prng = createPrng(1);
    missesOf(opened, 8 * FITTING, () => prng.below(2 * FITTING));
    expect(opened.cache.usedBytes).toBeGreaterThan(LIMIT_BYTES / 2);
    expect(opened.cache.usedBytes).toBeLessThanOrEqual(LIMIT_BYTES);
  });
});

describe("gets of long records", () => {
  const fitting = FITTING / 5;
  const open = () => openLatest(Buffer.alloc(5 * VALUE.length));

  test("keep a part of a cycle that is larger than the cache", () => {
    const opened = open();
    const cycle = 3 * fitting;
    missesOf(opened, 3 * cycle, (i) => i % cycle);
    expect(missesOf(opened, cycle, (i) => i)).toBeLessThan(cycle - fitting);
  });

  test("replace what a full cache holds once they are repeated", () => {
    const opened = open();
    missesOf(opened, 9 * fitting, (i) => i % (3 * fitting));
    missesOf(opened, 3 * fitting, (i) => 1e6 + (i % fitting));
    expect(missesOf(opened, fitting, (i) => 1e6 + i)).toBeLessThan(fitting / 20);
  });
});
