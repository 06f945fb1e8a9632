import { expect, test } from "vitest";
import { WriteGeneration } from "../buffer/write-generation.ts";
import { limits } from "../limits.ts";
import { SlabPool } from "../record/record-arena.ts";
import { ValueCache } from "./value-cache.ts";

const record = (text: string): Buffer => Buffer.from(text);
const slabs = new SlabPool();
/** What one record of 80 bytes is counted as. */
const COST = 80 + limits.recordOverheadBytes;

function cacheOf(bytes: number, isWatched = () => true): ValueCache {
  return new ValueCache({ recentBytes: bytes, readBytes: bytes, isWatched });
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
  expect([2, 5, 6, 9].map((main) => cache.get(main, 0)?.[0])).toEqual([2, 5, 6, 9]);
  expect([cache.get(10, 0), cache.get(1, 0), cache.get(5, 1)]).toEqual([
    undefined,
    undefined,
    undefined,
  ]);
  cache.takeOver(generation(10, 4));
  expect([2, 5, 6, 13].map((main) => cache.get(main, 0)?.[0])).toEqual([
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
    return cache.recentFor(next).length;
  };
  expect(heldAfter(20, (main) => cache.peek(main - 31, 0))).toBe(2);
  isWatched = true;
  expect(heldAfter(200)).toBe(2);
  expect(heldAfter(20, (main) => cache.peek(main - 100, 0))).toBe(2);
  expect(heldAfter(20, (main) => cache.peek(main - 31, 0))).toBeGreaterThan(14);
  expect(heldAfter(200)).toBe(2);
  expect(heldAfter(20, (main) => cache.recentFor(main - 31))).toBeGreaterThan(14);
});

test("records that were read share memory, and keep none of what they came in", () => {
  const cache = cacheOf(5e5);
  const source = Buffer.alloc(8_000, 7);
  const kept = Array.from({ length: 100 }, (_, i) => cache.add(2 + i, 0, source.subarray(0, 80)));
  expect(new Set(kept.map(({ buffer }) => buffer)).size).toBe(1);
  expect(kept[0]!.buffer).not.toBe(source.buffer);
  expect(cache.get(101, 0)).toEqual(Buffer.alloc(80, 7));
});

test("drops what was read longest ago and keeps what is used", () => {
  const cache = cacheOf(10 * COST);
  for (let main = 2; main < 7; main++) cache.add(main, 0, Buffer.alloc(80, main));
  for (let main = 7; main < 60; main++) {
    expect(cache.get(2, 0)?.[0]).toBe(2);
    cache.add(main, 0, Buffer.alloc(80, main));
  }
  expect(cache.get(3, 0)).toBeUndefined();
  const held = Array.from({ length: 60 }, (_, main) => cache.get(main, 0)).filter(Boolean).length;
  expect(held).toBeLessThanOrEqual(10);
});

test("tells subs and mains apart, and leaves out what has no number", () => {
  const cache = cacheOf(5e5);
  cache.add(1, 0, record("1.0"));
  cache.add(1, 1, record("1.1"));
  cache.add(1, 1_024, record("1.1024"));
  cache.add(2, 0, record("2.0"));
  expect(cache.get(1, 0)).toEqual(record("1.0"));
  expect(cache.get(1, 1)).toEqual(record("1.1"));
  expect(cache.get(2, 0)).toEqual(record("2.0"));
  expect(cache.get(1, 1_024)).toBeUndefined();
});

test("a bound of nothing keeps nothing", () => {
  const cache = cacheOf(0);
  cache.takeOver(generation(2, 1));
  cache.add(9, 0, record("x"));
  expect([cache.get(2, 0), cache.get(9, 0)]).toEqual([undefined, undefined]);
});

test("scans over more than fits keep what they found room for, but not for ever", () => {
  // Two maps of five records.
  const cache = cacheOf(10 * COST);
  const scan = (from: number, to: number): number => {
    let hits = 0;
    for (let main = from; main < to; main++) {
      if (cache.get(main, 0, true) !== undefined) hits++;
      else cache.add(main, 0, Buffer.alloc(80, main), true);
    }
    return hits;
  };
  expect(scan(2, 14)).toBe(0);
  expect([scan(2, 14), scan(2, 14), scan(2, 14)]).toEqual([10, 10, 10]);
  // Other keys, again and again, win the room in the end.
  for (let i = 0; i < 40; i++) scan(100, 110);
  expect(scan(100, 110)).toBe(10);
  // A read of a single key displaces as ever.
  cache.add(500, 0, Buffer.alloc(80, 7));
  expect(cache.get(500, 0)?.[0]).toBe(7);
});

test("a lookup in the last commit keeps no copy", () => {
  const cache = cacheOf(100 * COST);
  cache.takeOver(generation(2, 1));
  expect([cache.has(2, 0), cache.has(2, 1), cache.has(3, 0)]).toEqual([true, false, false]);
  expect(cache.peek(2, 0)).toEqual(Buffer.alloc(80, 2));
  expect(cache.peek(2, 0)).not.toBe(cache.peek(2, 0));
});

test("hands out copies of what was committed last, which outlive it", () => {
  // Enough for most of a slab, which is used again then.
  const count = 600;
  const cache = cacheOf((count * COST) / limits.unwatchedShare);
  cache.takeOver(generation(2, count));
  const read = cache.get(3, 0)!;
  expect(cache.get(3, 0)).toBe(read);
  cache.takeOver(generation(2 + count, count));
  generation(2 + 2 * count, count);
  expect(read).toEqual(Buffer.alloc(80, 3));
  expect(cache.get(3, 0)).toBeUndefined();
  expect(cache.get(2 + count, 0)).toEqual(Buffer.alloc(80, 2 + count));
});
