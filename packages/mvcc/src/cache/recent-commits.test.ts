import { expect, test } from "vitest";
import { WriteGeneration } from "../buffer/write-generation.ts";
import { limits } from "../limits.ts";
import { SlabPool } from "../record/record-arena.ts";
import { RecentCommits } from "./recent-commits.ts";

const recordIn = (cache: RecentCommits, main: number, sub = 0) =>
  cache.generationOf(main)?.record(main, sub);
const slabs = new SlabPool();
/** What one record of 80 bytes is counted as. */
const COST = 80 + limits.recordOverheadBytes;

function cacheOf(bytes: number, isWatched = () => true): RecentCommits {
  return new RecentCommits(bytes, isWatched);
}

function generation(firstMain: number, count: number): WriteGeneration {
  const made = new WriteGeneration(slabs);
  for (let main = firstMain; main < firstMain + count; main++) {
    const { bytes, start } = made.addRecord(main, 0, 80, false);
    bytes.fill(main, start, start + 80);
  }
  made.settle();
  return made;
}

test("keeps the newest generations within their bound", () => {
  const cache = cacheOf((10 * COST) / limits.unwatchedShare, () => false);
  cache.takeOver(generation(2, 4));
  cache.takeOver(new WriteGeneration(slabs));
  cache.takeOver(generation(6, 4));
  expect([2, 5, 6, 9].map((main) => recordIn(cache, main)?.[0])).toEqual([2, 5, 6, 9]);
  expect([recordIn(cache, 10), recordIn(cache, 1), recordIn(cache, 5, 1)]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  cache.takeOver(generation(10, 4));
  expect([2, 5, 6, 13].map((main) => recordIn(cache, main)?.[0])).toEqual([
    undefined,
    undefined,
    6,
    13,
  ]);
});

test("keeps many generations only while somebody watches and misses them", () => {
  let isWatched = false;
  const cache = cacheOf(32 * COST, () => isWatched);
  let next = 2;
  const heldAfter = (generations: number, lookBack?: (main: number) => unknown): number => {
    for (let i = 0; i < generations; i++, next += 2) {
      lookBack?.(next);
      cache.takeOver(generation(next, 2));
    }
    return cache.allFor(next).length;
  };
  expect(heldAfter(20, (main) => cache.generationOf(main - 31))).toBe(2);
  isWatched = true;
  expect(heldAfter(200)).toBe(2);
  expect(heldAfter(20, (main) => cache.generationOf(main - 100))).toBe(2);
  expect(heldAfter(20, (main) => cache.generationOf(main - 31))).toBeGreaterThan(14);
  expect(heldAfter(200)).toBe(2);
  expect(heldAfter(20, (main) => cache.allFor(main - 31))).toBeGreaterThan(14);
});

test("a bound of nothing keeps nothing", () => {
  const cache = cacheOf(0);
  cache.takeOver(generation(2, 1));
  expect(cache.generationOf(2)).toBeUndefined();
});

test("a generation hands out copies, which outlive it", () => {
  // Enough for most of a slab, which is used again then.
  const count = 600;
  const cache = cacheOf((count * COST) / limits.unwatchedShare);
  cache.takeOver(generation(2, count));
  const read = recordIn(cache, 3)!;
  expect(recordIn(cache, 3)).toBe(read);
  cache.takeOver(generation(2 + count, count));
  generation(2 + 2 * count, count);
  expect(read).toEqual(Buffer.alloc(80, 3));
  expect(recordIn(cache, 3)).toBeUndefined();
  expect(recordIn(cache, 2 + count)).toEqual(Buffer.alloc(80, 2 + count));
});
