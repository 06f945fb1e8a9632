import { createPrng } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { RevisionSet } from "../../compaction/revision-set.ts";
import { addEntry, entriesOf, filledIndex } from "../../testing/filled-index.ts";
import { ModelKey } from "../../testing/model-key.ts";
import { DELETED } from "../found-revision.ts";
import { TreeIndex } from "../tree-index.ts";
import { EntryTable } from "./entry-table.ts";

const KEYS = 6_000;
const keyOf = (i: number): string => `k${String(i).padStart(5, "0")}`;
const found = { main: 0, sub: 0, created: 0, version: 0 };

/** An index, and an object for each of its keys that gets the same changes. */
class Both {
  index = new TreeIndex();
  readonly model = new Map<string, ModelKey>();
  main = 1;

  put(key: string): void {
    this.index.put(key, ++this.main, 0, 0n);
    if (!this.model.has(key)) this.model.set(key, new ModelKey());
    this.model.get(key)!.put(this.main, 0);
  }

  delete(from: number, count: number): void {
    const range = { start: keyOf(from), end: keyOf(from + count) };
    const main = ++this.main;
    let sub = 0;
    if (count > 1) this.index.tombstoneRange(range, { main, firstSub: 0 }, found, () => {});
    else if (this.index.isLive(range.start)) this.index.tombstone(range.start, main, 0);
    for (let i = from; i < from + count; i++) {
      const known = this.model.get(keyOf(i));
      if (known?.isLive) known.tombstone(main, sub++);
    }
  }

  /** As a start makes it: some keys at once, the others one by one. */
  restore(loadedShare: number): void {
    const entries = entriesOf(this.index);
    const loaded = Math.floor(entries.length * loadedShare);
    this.index = filledIndex(entries.slice(0, loaded));
    for (const [key, entry] of entries.slice(loaded))
      this.index.change(key, (table) => addEntry(table, entry));
  }
}

test.each([1, 2, 3, 4])("a compaction finds all that is dead amid changes, seed %i", (seed) => {
  const prng = createPrng(seed);
  const both = new Both();
  const change = (): void => {
    const [from, luck] = [prng.below(KEYS), prng.below(10)];
    if (luck < 4) for (let i = prng.below(200); i > 0; i--) both.put(keyOf(from + i));
    else if (luck < 6) both.put(keyOf(from));
    else both.delete(from, luck < 8 ? 1 : 1 + prng.below(600));
  };
  let above = 0;
  for (let round = 0; round < 12; round++) {
    for (let i = 0; i < 80; i++) change();
    if (round % 3 === 2) both.restore(prng.below(3) / 2);
    const at = Math.max(above + 2, both.main - prng.below(2) * prng.below(1_000));
    const [tombstones, dead] = [new Set<string>(), [] as string[]];
    for (const some of both.index.deadTombstones({ above, at })) {
      for (const { key, main, sub } of some) tombstones.add(`${key} ${main}.${sub}`);
      for (let i = 0; i < 5; i++) change();
    }
    const add = (main: number, sub: number) => dead.push(`${main}.${sub}`);
    for (const _ of both.index.compact({ at, unitsMax: 100, dead: { count: 0, add } })) change();

    const wanted = { tombstones: new Set<string>(), dead: [] as string[] };
    for (const [key, entry] of both.model) {
      for (const { main, sub, created } of entry.compact(at)) {
        wanted.dead.push(`${main}.${sub}`);
        if (created === DELETED) wanted.tombstones.add(`${key} ${main}.${sub}`);
      }
      if (entry.revisions.length === 0) both.model.delete(key);
    }
    expect(dead.sort()).toEqual(wanted.dead.sort());
    expect([...tombstones].sort()).toEqual([...wanted.tombstones].sort());
    expect(both.index.sizeOf({ start: "", end: undefined }, KEYS * 2)).toBe(both.model.size);
    above = at - 1;
  }
});

function filled(): TreeIndex {
  const index = new TreeIndex();
  for (let i = 0; i < KEYS; i++) index.put(keyOf(i), 2, i, 0n);
  return index;
}

/** @returns the number of dead revisions */
function compact(index: TreeIndex, at: number): number {
  const dead = new RevisionSet();
  for (const _ of index.compact({ at, unitsMax: 100, dead }));
  return dead.count;
}

test("a deleted key is found after its leaf was joined to one without any", () => {
  const index = filled();
  for (let i = 0; i < 200; i++) index.tombstone(keyOf(i), 3, i);
  for (let i = 240; i < 440; i++) index.tombstone(keyOf(i), 6, i);
  index.tombstone(keyOf(230), 9, 0);
  expect([4, 5, 7, 10].map((at) => compact(index, at))).toEqual([400, 0, 400, 2]);
});

test("a deleted key is found after the rest of its leaf came back between two steps", () => {
  const index = filled();
  for (const i of [1, 2]) index.tombstone(keyOf(i), 3, i);
  index.tombstone(keyOf(0), 5, 0);
  const steps = index.compact({ at: 4, unitsMax: 1, dead: new RevisionSet() });
  steps.next();
  index.put(keyOf(2), 6, 0, 0n);
  for (const _ of steps);
  expect(compact(index, 6)).toBe(2);
});

test("a compaction looks into no leaf whose deleted keys have long gone", () => {
  const index = filled();
  for (let i = 0; i < KEYS / 100; i++) index.tombstone(keyOf(100 * i), 3, i);
  index.tombstone(keyOf(1), 9, 0);
  compact(index, 4);
  compact(index, 5);
  const look = vi.spyOn(EntryTable.prototype, "hasTombstone");
  compact(index, 10);
  const looks = look.mock.calls.length;
  look.mockRestore();
  expect(looks).toBeGreaterThan(0);
  expect(looks).toBeLessThanOrEqual(256);
});
