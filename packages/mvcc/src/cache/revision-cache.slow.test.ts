import { createPrng } from "@kvorum/base";
import { expect, test } from "vitest";
import { RevisionCache } from "./revision-cache.ts";

/** Records that the cache holds. */
const ROOM = 10_000;
const PAGE = 500;
const SMALL = Buffer.alloc(1_000);

function open(revisionOf = (place: number): [number, number] => [place + 2, 0]) {
  const cache = new RevisionCache(ROOM * (SMALL.length + 20));
  let counts = { missed: 0, kept: 0 };
  const read = (place: number, record = SMALL) => {
    const revision = revisionOf(place);
    if (cache.find(...revision) !== undefined) return;
    cache.offer(...revision, record);
    counts.missed++;
    if (cache.has(...revision)) counts.kept++;
  };
  const takeCounts = () => {
    const taken = counts;
    counts = { missed: 0, kept: 0 };
    return taken;
  };
  const list = (from: number, count: number, { clients = 1 } = {}) => {
    for (let page = from; page < from + count; page += PAGE) {
      for (let i = 0; i < clients * PAGE; i++) {
        read(page + (i % PAGE));
      }
    }
    return takeCounts();
  };
  list(100 * ROOM, ROOM);
  return { read, list, takeCounts };
}

test("one client's pages of a large store mostly stay out of a full cache", () => {
  const { list } = open();
  expect(list(0, 10 * ROOM).kept).toBeLessThan(1.5 * ROOM);
});

test.each([
  ["puts", undefined],
  ["transactions", (place: number): [number, number] => [1e14 + (place >> 7), place & 127]],
])("clients that list at once share their reads, and no longer: %s", (_, revisionOf) => {
  const { list } = open(revisionOf);
  for (const clients of [2, 5]) {
    expect(list(0, 6 * ROOM, { clients }).missed).toBeLessThan(6.5 * ROOM);
    expect(list(10 * ROOM, 3 * ROOM).kept).toBeLessThan(ROOM);
  }
});

test("a list that fits replaces what was there, once it is repeated", () => {
  const { list } = open();
  for (let i = 0; i < 4; i++) list(0, 0.8 * ROOM);
  expect(list(0, 0.8 * ROOM).missed).toBe(0);
});

test("a list that does not fit finds part of itself, in the end", () => {
  const { list } = open();
  for (let i = 0; i < 12; i++) list(0, 2 * ROOM);
  expect(list(0, 2 * ROOM).missed).toBeLessThanOrEqual(1.5 * ROOM);
});

test("large records are kept from their second read on, and seldom when read at random", () => {
  const { read, takeCounts } = open();
  const large = Buffer.alloc(200_000);
  const prng = createPrng(1);
  for (let i = 0; i < 2_000; i++) read(1 + prng.below(5_000), large);
  expect(takeCounts().kept).toBeLessThan(200);
  for (let i = 0; i < 10; i++) read(0, large);
  expect(takeCounts().missed).toBeLessThanOrEqual(2);
});

test("a short list is kept from its second read on, also beside a long one", () => {
  const { list } = open();
  const misses = Array.from({ length: 3 }, (_, i) => {
    list(ROOM + 3 * PAGE * i, 3 * PAGE);
    return list(0, PAGE).missed;
  });
  expect(misses[2]).toBeLessThan(PAGE / 10);
});
