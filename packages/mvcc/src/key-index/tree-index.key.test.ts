import { describe, expect, test } from "vitest";
import { entriesOf } from "../testing/filled-index.ts";
import type { FoundRevision } from "./found-revision.ts";
import { TreeIndex } from "./tree-index.ts";

function createdAt(main: number): TreeIndex {
  const index = new TreeIndex();
  index.put("a", main, 0, 0n);
  return index;
}

/** put 2.0, put 4.1, tombstone 6.0 | put 8.0, tombstone 10.0 | put 12.0, put 14.3, put 16.0 */
function example(): TreeIndex {
  const index = createdAt(2);
  index.put("a", 4, 1, 0n);
  index.tombstone("a", 6, 0);
  index.put("a", 8, 0, 5n);
  index.tombstone("a", 10, 0);
  index.put("a", 12, 0, 0n);
  index.put("a", 14, 3, 0n);
  index.put("a", 16, 0, 7n);
  return index;
}

function seen(index: TreeIndex, at: number): string | undefined {
  const found: FoundRevision = { main: 0, sub: 0, created: 0, version: 0 };
  if (!index.find("a", at, found)) return undefined;
  return `${found.main}.${found.sub} created ${found.created} version ${found.version}`;
}

function knows(index: TreeIndex, main: number, sub: number): boolean {
  return entriesOf(index)[0]![1].revisions.some((one) => one.main === main && one.sub === sub);
}

function kept(index: TreeIndex, at: number): string | undefined {
  const found: string[] = [];
  const range = { start: "a", end: "a\0" };
  index.visitKept(range, { at, keysMax: 9 }, ({ main, sub }) => found.push(`${main}.${sub}`));
  return found[0];
}

test("finds the version that is visible at each revision", () => {
  const index = example();
  const times = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 99];
  expect(times.map((at) => seen(index, at))).toEqual([
    undefined,
    "2.0 created 2 version 1",
    "2.0 created 2 version 1",
    "4.1 created 2 version 2",
    "4.1 created 2 version 2",
    undefined,
    undefined,
    "8.0 created 8 version 1",
    "8.0 created 8 version 1",
    undefined,
    undefined,
    "12.0 created 12 version 1",
    "12.0 created 12 version 1",
    "14.3 created 12 version 2",
    "14.3 created 12 version 2",
    "16.0 created 12 version 3",
    "16.0 created 12 version 3",
  ]);
});

test("knows its lease while it lives", () => {
  const index = example();
  expect(entriesOf(index)[0]![1].lease).toBe(7n);
  index.tombstone("a", 18, 0);
  expect([entriesOf(index)[0]![1].lease, index.isLive("a")]).toEqual([0n, false]);
});

/** What a compaction was told that it forgets. */
let dead: string[] = [];

function compact(index: TreeIndex, at: number): boolean {
  dead = [];
  const add = (main: number, sub: number, isTombstone: boolean) =>
    dead.push(`${main}.${sub}${isTombstone ? "t" : ""}`);
  for (const _ of index.compact({ at, unitsMax: 100, dead: { count: 0, add } }));
  return entriesOf(index).length > 0;
}

describe("compact", () => {
  const all = ["2.0", "4.1", "6.0", "8.0", "10.0", "12.0", "14.3", "16.0"];
  const left = (index: TreeIndex): string[] =>
    all.filter((revision) => {
      const [main, sub] = revision.split(".").map(Number);
      return knows(index, main!, sub!);
    });

  test.each([
    [1, all],
    [2, all],
    [3, all],
    [4, all.slice(1)],
    [5, all.slice(1)],
    // A tombstone exactly at the revision is kept, one below it is not.
    [6, all.slice(2)],
    [7, all.slice(3)],
    [9, all.slice(3)],
    [10, all.slice(4)],
    [11, all.slice(5)],
    [13, all.slice(5)],
    [14, all.slice(6)],
    [16, all.slice(7)],
    [50, all.slice(7)],
  ])("at %d", (at, expected) => {
    const index = example();
    const tombstonesToDie = [...index.deadTombstones({ above: 0, at })]
      .flat()
      .map(({ main, sub }) => `${main}.${sub}t`);
    expect(compact(index, at)).toBe(true);
    expect(dead.filter((one) => one.endsWith("t"))).toEqual(tombstonesToDie);
    expect(left(index)).toEqual(expected);
    const tombstones = ["6.0", "10.0"];
    const gone = all.filter((revision) => !expected.includes(revision));
    expect(dead).toEqual(gone.map((one) => (tombstones.includes(one) ? `${one}t` : one)));
    for (const time of [at, at + 1, 99]) expect(seen(index, time)).toBe(seen(example(), time));
  });

  test("leaves nothing of a key deleted before", () => {
    const index = createdAt(2);
    index.tombstone("a", 3, 0);
    expect(compact(index, 3)).toBe(true);
    expect(knows(index, 3, 0)).toBe(true);
    expect([compact(index, 4), dead]).toEqual([false, ["3.0t"]]);
  });
});

test("a hash keeps what a compaction would, but no tombstone", () => {
  const index = example();
  const times = [1, 2, 5, 6, 7, 8, 10, 11, 12, 15, 16];
  expect(times.map((at) => kept(index, at))).toEqual([
    undefined,
    "2.0",
    "4.1",
    undefined,
    undefined,
    "8.0",
    undefined,
    undefined,
    "12.0",
    "14.3",
    "16.0",
  ]);
});

test("a generation of many versions ends like one of few", () => {
  const index = createdAt(1);
  const versions = 200_000;
  for (let main = 2; main <= versions; main++) index.put("a", main, 0, 0n);
  index.tombstone("a", versions + 1, 7);
  expect([index.isLive("a"), knows(index, versions + 1, 7)]).toEqual([false, true]);
  expect(seen(index, versions + 1)).toBeUndefined();
  for (const at of [1, 2, versions])
    expect(seen(index, at)).toBe(`${at}.0 created 1 version ${at}`);
});

test("several generations in one main revision are told apart by their subs", () => {
  const index = createdAt(2);
  index.tombstone("a", 3, 0);
  index.put("a", 3, 1, 0n);
  expect(seen(index, 3)).toBe("3.1 created 3 version 1");
  compact(index, 3);
  expect([knows(index, 2, 0), knows(index, 3, 0), knows(index, 3, 1)]).toEqual([false, true, true]);
});

test("finds each of many revisions, before and after compactions", () => {
  const index = createdAt(1);
  for (let version = 2; version <= 60; version++) index.put("a", 10 * version, version % 3, 0n);
  const expected = (at: number) => {
    const version = at < 20 ? 1 : Math.floor(at / 10);
    const [main, sub] = version === 1 ? [1, 0] : [10 * version, version % 3];
    return `${main}.${sub} created 1 version ${version}`;
  };
  for (const compacted of [0, 15, 155, 300, 305, 595]) {
    if (compacted !== 0) expect(compact(index, compacted)).toBe(true);
    for (let at = Math.max(1, compacted); at < 610; at++)
      expect(seen(index, at)).toBe(expected(at));
    expect(knows(index, 290, 2)).toBe(compacted < 300);
    expect([knows(index, 600, 0), knows(index, 600, 1)]).toEqual([true, false]);
  }
  index.put("a", 610, 1, 0n);
  index.tombstone("a", 620, 0);
  expect([599, 609, 619].map((at) => seen(index, at))).toEqual([
    "590.2 created 1 version 59",
    "600.0 created 1 version 60",
    "610.1 created 1 version 61",
  ]);
  expect(seen(index, 620)).toBeUndefined();
});
