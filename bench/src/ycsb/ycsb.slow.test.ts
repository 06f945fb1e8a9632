import { createPrng } from "@kvorum/base";
import { expect, it } from "vitest";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { findWorkloads } from "../workloads/catalogue.ts";
import { CORE_MIXES, mixOf } from "./core-workloads.ts";
import { Latest, scrambledZipfian } from "./distributions.ts";

const DRAWS = 100_000;

/** The share of the draws that gave each value, the most frequent first. */
function shares<T>(draw: () => T): [T, number][] {
  const counts = new Map<T, number>();
  for (let i = 0; i < DRAWS; i++) {
    const value = draw();
    counts.set(value, (counts.get(value) ?? 0) + 1 / DRAWS);
  }
  return [...counts].sort((a, b) => b[1] - a[1]);
}

it("gives the most popular keys their shares of YCSB's zipfian, far apart", () => {
  const prng = createPrng(1);
  const [first, second] = shares(() => scrambledZipfian(prng, 1_000_000));
  expect(first![1]).toBeCloseTo(1 / 26.469, 2);
  expect(second![1]).toBeCloseTo(0.5 ** 0.99 / 26.469, 2);
  expect(Math.abs(first![0] - second![0])).toBeGreaterThan(1000);
});

it("prefers the newest keys, also after the key space has grown", () => {
  const [prng, latest] = [createPrng(1), new Latest()];
  latest.pick(prng, 10);
  const drawn = shares(() => latest.pick(prng, 1000));
  expect(drawn.slice(0, 2).map(([key]) => key)).toEqual([999, 998]);
  // The sum of 1 / i^0.99 up to 1,000 is 7.729.
  expect(drawn[0]![1]).toBeCloseTo(1 / 7.729, 2);
  expect(drawn.filter(([key]) => key < 0 || key > 999)).toEqual([]);
});

it.each([
  ["a", { read: 50, update: 50 }],
  ["b", { read: 95, update: 5 }],
  ["c", { read: 100 }],
  ["d", { read: 95, insert: 5 }],
  // One scan in a hundred has one key.
  ["e", { scan: 94, read: 1, insert: 5 }],
  ["f", { read: 50, modify: 50 }],
] as const)("makes the requests of workload %s", (letter, percent) => {
  const choose = mixOf(CORE_MIXES[letter], { ...DEFAULT_LOAD, endpoints: [], keyCount: 1000 });
  const request = Buffer.alloc(1024);
  const kinds = shares(() => {
    const [operation, state] = [choose(), { startedMs: 0, key: 0, revision: 0, records: 0 }];
    const length = operation.write(request, 0, state);
    if (operation.makesRevision) return state.key < 1000 ? "update" : "insert";
    if (operation.next !== undefined) return "modify";
    return length > 2 + DEFAULT_LOAD.keyBytes ? "scan" : "read";
  });
  const rounded = kinds.map(([kind, share]) => [kind, Math.round(share * 100)]);
  expect(Object.fromEntries(rounded)).toEqual(percent);
});

it("takes ycsb for all six", () => {
  const names = findWorkloads(["put", "ycsb"]).map(({ name }) => name);
  expect(names.join()).toBe("put,ycsb-a,ycsb-b,ycsb-c,ycsb-d,ycsb-e,ycsb-f");
});
