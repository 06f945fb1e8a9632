import { createPrng, type Prng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { type KeyRange, KeyTree } from "./key-tree.ts";
import { TreeFiller } from "./tree-filler.ts";

const ALL = { start: "", end: undefined };
const numbered = (i: number): string => `/pods/${String(i).padStart(8, "0")}`;

function pairsOf(tree: KeyTree, range: KeyRange): [string, number][] {
  const pairs: [string, number][] = [];
  tree.walk(range, (leaf, from, to) => {
    for (let i = from; i < to; i++) pairs.push([leaf.keyAt(i), leaf.valueAt(i)]);
    return true;
  });
  return pairs;
}

/** Each with its place as its value, and begun with some of what it shares with the one before. */
function filled(keys: readonly string[]): KeyTree {
  const filler = new TreeFiller();
  keys.forEach((key, i) => {
    let shared = 0;
    while (shared < Math.min(key.length, i % 20) && key[shared] === keys[i - 1]![shared]) shared++;
    filler.beginKey(shared);
    filler.characters.addText(key, shared);
    filler.endKey(i);
  });
  return filler.end();
}

const KEYS: Record<string, (prng: Prng, step: number) => string> = {
  "that are prefixes of each other": (prng) =>
    Array.from({ length: prng.below(10) }, () => "\0a\xff"[prng.below(3)]).join(""),
  "in folders": (prng) =>
    `/registry/${prng.below(3)}/namespace-${prng.below(4)}/${prng.below(999)}`,
  "that ascend": (prng, step) => numbered(step + prng.below(40)),
  "that descend": (prng, step) => numbered(1e6 - step - prng.below(40)),
  "of many kilobytes": (prng) => `${prng.below(200)}`.padEnd(4 ** prng.below(8), "x"),
};

test.each(Object.entries(KEYS))("holds what a Map holds, with keys %s", (_, keyOf) => {
  const seed = testSeed();
  const prng = createPrng(seed);
  const first = [...new Set(Array.from({ length: 700 }, (_, i) => keyOf(prng, i)))].sort();
  const model = new Map(first.map((key, i) => [key, i]));
  const tree = filled(first);
  const compare = ({ start, end }: KeyRange): void => {
    const keys = [...model.keys()].filter(
      (key) => key >= start && (end === undefined || key < end),
    );
    expect(pairsOf(tree, { start, end })).toEqual(keys.sort().map((key) => [key, model.get(key)]));
  };
  let step = 0;
  for (const deletedPercent of [50, 95, 100, 80]) {
    for (let i = 0; i < 3_000; i++) {
      const key = keyOf(prng, step++);
      if (prng.below(2) === 0) expect(tree.get(key)).toBe(model.get(key));
      const value = [step, -step, 2 ** 52 + step][prng.below(3)]!;
      tree.set(key, value);
      model.set(key, value);
    }
    compare(ALL);
    for (let i = 0; i < 10; i++) {
      compare({ start: keyOf(prng, prng.below(step)), end: keyOf(prng, prng.below(step)) });
    }
    for (const key of model.keys()) {
      if (prng.below(100) >= deletedPercent) continue;
      tree.delete(key);
      model.delete(key);
      expect(tree.get(key)).toBeUndefined();
    }
    compare(ALL);
  }
});

test.each(["ascending", "descending"])(
  "leaves go with their keys, deleted in %s order",
  (order) => {
    const tree = new KeyTree();
    const numbers = Array.from({ length: 50_000 }, (_, i) => i);
    for (const i of numbers) tree.set(numbered(i), i);
    expect(tree.leafCount).toBeLessThan(50_000 / 200);
    if (order === "descending") numbers.reverse();
    for (const i of numbers) if (i % 100 !== 0) tree.delete(numbered(i));
    expect(pairsOf(tree, ALL)).toHaveLength(500);
    expect(tree.leafCount).toBeLessThan(500 / 25);
  },
);

test("keys can't be appended before others", () => {
  const keys = Array.from({ length: 1_000 }, (_, i) => numbered(1_000 - i));
  expect(() => filled(keys)).toThrow("behind all others");
});
