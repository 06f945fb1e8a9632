import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Bytes, NO_END } from "../api/bytes.ts";
import type { KeyRange } from "../api/store.ts";
import { coversPrefix, type Entry, type Level, LevelScan } from "./level-scan.ts";

/** A cluster that has these keys, and what was asked of it. */
function clusterOf(given: readonly Bytes[]) {
  const keys = [...new Set(given)].sort();
  const firstFrom = (key: Bytes) => {
    let [low, high] = [0, keys.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (keys[middle]! < key) low = middle + 1;
      else high = middle;
    }
    return low;
  };
  const of = ({ start, end }: KeyRange) =>
    keys.slice(firstFrom(start), end === NO_END ? undefined : firstFrom(end));
  let requests = 0;
  let counted = 0;
  const scan = (level: Level): Entry[] => {
    const found: Entry[] = [];
    for (const scan = new LevelScan(level); !scan.isOver; requests++) {
      const step = scan.step();
      const all = of(step.keys);
      counted += all.length;
      const some = all.slice(0, step.keys.limit).map((key) => ({
        key,
        value: "",
        createRevision: 2,
        modRevision: 2,
        version: 1,
        lease: "0",
      }));
      const count = step.countOf === undefined ? 0 : of(step.countOf).length;
      found.push(...scan.take({ keys: some, hasMore: some.length < all.length }, count));
    }
    return found;
  };
  return { scan, cost: () => ({ requests, counted }) };
}

function level(prefix: Bytes, separator = "/"): Level {
  return { prefix, separator, start: prefix === "" ? "\0" : prefix, end: NO_END };
}

const shown = (entries: readonly Entry[]) =>
  entries.map((entry) =>
    entry.kind === "folder" ? `${entry.prefix} ${entry.count}` : entry.kv.key,
  );

describe("a level of the tree", () => {
  test("has each folder once, with the count of its keys, and the keys beside them", () => {
    const { scan } = clusterOf(["a", "a/1", "a/2", "a-b", "b/c/d", "c"]);
    expect(shown(scan(level("")))).toEqual(["a", "a-b", "a/ 2", "b/ 1", "c"]);
    expect(shown(scan({ ...level("b/"), end: "b0" }))).toEqual(["b/c/ 1"]);
  });

  test("takes separators at the beginning for a part of the name", () => {
    const { scan } = clusterOf(["/a/1", "/b/1", "//c", "/"]);
    expect(shown(scan(level("")))).toEqual(["/", "//c", "/a/ 1", "/b/ 1"]);
  });

  test("is read in few requests that look at few keys, however many are below it", () => {
    const names = Array.from({ length: 200 }, (_, i) => `/node-${String(i).padStart(4, "0")}/`);
    const { scan, cost } = clusterOf(
      names.flatMap((name) => Array.from({ length: 100 }, (_, i) => `${name}${i}`)),
    );
    expect(scan(level(""))).toHaveLength(200);
    const { requests, counted } = cost();
    expect(requests).toBeLessThan(240);
    // Each jump to the end of the range would look at 2,000,000.
    expect(counted).toBeLessThan(150_000);
  });

  test("is what a look at every key finds", async () => {
    const name = fc.string({ unit: fc.constantFrom("/", "a", "b", "\xff"), maxLength: 7 });
    const kinds = fc.constantFrom(
      level(""),
      level("", "ab"),
      level("", ""),
      { ...level("a/"), end: "a0" },
      { ...level(""), start: "a", end: "b" },
      { ...level("/"), end: "0" },
    );
    await fc.assert(
      fc.property(fc.array(name, { maxLength: 80 }), kinds, (given, kind) => {
        const keys = given.filter((key) => key !== "");
        expect(shown(clusterOf(keys).scan(kind))).toEqual(expected(keys, kind));
      }),
      { numRuns: 1_500 },
    );
  });
});

function expected(keys: readonly Bytes[], { prefix, separator, start, end }: Level): string[] {
  const counts = new Map<Bytes, number>();
  const folder = new RegExp(`^(?:${separator})*(?!${separator}).+?${separator}`);
  for (const key of [...new Set(keys)].sort()) {
    if (key < start || (end !== NO_END && key >= end)) continue;
    const name = separator === "" ? undefined : folder.exec(key.slice(prefix.length))?.[0];
    const entry = name === undefined ? key : `${prefix}${name}`;
    counts.set(entry, name === undefined ? -1 : (counts.get(entry) ?? 0) + 1);
  }
  return [...counts].map(([entry, count]) => (count < 0 ? entry : `${entry} ${count}`));
}

test("a prefix is covered only by a range that holds all of its keys", () => {
  const prefixes = ["", "/a", "/app/", "/app/x", "/key", "/z"];
  const ranges = [
    { start: "/app/", end: "/app0" },
    { start: "/key", end: "/key\0" },
  ];
  expect(prefixes.filter((prefix) => coversPrefix(ranges, prefix))).toEqual(["/app/", "/app/x"]);
  const all = [{ start: "\0", end: "\0" }];
  expect(prefixes.filter((prefix) => coversPrefix(all, prefix))).toEqual(prefixes);
});
