import { createPrng } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { RevisionSet } from "../../compaction/revision-set.ts";
import { TreeIndex } from "../tree-index.ts";
import { EntryTable } from "./entry-table.ts";
import type { KeyRange } from "./key-tree.ts";

const KEYS = 3_000;
const ALL = { start: "", end: undefined };
const found = { main: 0, sub: 0, created: 0, version: 0 };
const keyOf = (i: number): string => `k${String(i).padStart(5, "0")}`;

function visited(index: TreeIndex, range: KeyRange, at: number): number {
  let count = 0;
  index.visit(range, at, found, () => ++count > 0);
  return count;
}

test.each([1, 2, 3])("counts what a visit finds, now and in the past, seed %i", (seed) => {
  const prng = createPrng(seed);
  const index = new TreeIndex();
  let compacted = 1;
  for (let main = 2; main < 6_000; main++) {
    const place = prng.below(KEYS);
    const key = keyOf(place);
    const luck = prng.below(500);
    if (luck === 0) {
      const range = { start: key, end: keyOf(place + prng.below(1_000)) };
      index.tombstoneRange(range, { main, firstSub: 0 }, found, () => {});
    } else if (luck < 4) {
      compacted += prng.below(main - compacted);
      for (const _ of index.compact({ at: compacted, unitsMax: 100, dead: new RevisionSet() }));
    } else if (luck < 150 && index.isLive(key)) index.tombstone(key, main, 0);
    else index.put(key, main, prng.below(2), 0n);
    const at = Math.max(compacted, main - prng.below(2) * prng.below(30));
    const range = luck % 2 === 0 ? ALL : { start: keyOf(prng.below(KEYS)), end: key };
    let sum = 0;
    for (let start: string | undefined = range.start; start !== undefined;) {
      const { count, next } = index.count({ ...range, start }, at, 1 + prng.below(1_000));
      sum += count;
      start = next;
    }
    expect(sum).toBe(visited(index, range, at));
  }
});

test("a visit passes leaves of deleted keys, unless it reads the past or one has come back", () => {
  const index = new TreeIndex();
  for (let i = 0; i < KEYS; i++) index.put(keyOf(i), 2, i, 0n);
  index.tombstoneRange(ALL, { main: 3, firstSub: 0 }, found, () => {});
  expect(visited(index, ALL, 3)).toBe(0);
  const find = vi.spyOn(EntryTable.prototype, "find");
  expect(visited(index, ALL, 3)).toBe(0);
  const looks = find.mock.calls.length;
  find.mockRestore();
  expect(looks).toBe(0);
  expect(visited(index, ALL, 2)).toBe(KEYS);
  index.put(keyOf(1_000), 4, 0, 0n);
  expect([visited(index, ALL, 3), visited(index, ALL, 4)]).toEqual([0, 1]);
});

test("looks at no key again that was only updated", () => {
  const index = new TreeIndex();
  for (let i = 0; i < KEYS; i++) index.put(keyOf(i), 2, i, 0n);
  index.count(ALL, 2, Number.POSITIVE_INFINITY);
  for (let i = 0; i < KEYS; i++) index.put(keyOf(i), 3, i, 0n);
  expect(index.count(ALL, 3, KEYS / 10)).toEqual({ count: KEYS, next: undefined });
});
