import { createPrng } from "@kvorum/base";
import { expect, it } from "vitest";
import { DISTRIBUTIONS, pickerOf } from "../../load/distributions.ts";
import { DEFAULT_LOAD } from "../../load/load-options.ts";
import { createSource } from "../../load/session.ts";
import { findWorkloads } from "../catalogue.ts";
import { chooserOf, parseMix } from "./mix.ts";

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
  const pick = pickerOf("zipfian", 1_000_000);
  const [first, second] = shares(() => pick(prng, 1_000_000, 1));
  expect(first![1]).toBeCloseTo(1 / 26.469, 2);
  expect(second![1]).toBeCloseTo(0.5 ** 0.99 / 26.469, 2);
  expect(Math.abs(first![0] - second![0])).toBeGreaterThan(1000);
});

it("prefers the newest keys, also after the key space has grown", () => {
  const [prng, latest] = [createPrng(1), pickerOf("latest", 10)];
  latest(prng, 10, 1);
  const drawn = shares(() => latest(prng, 1000, 1));
  expect(drawn.slice(0, 2).map(([key]) => key)).toEqual([999, 998]);
  // The sum of 1 / i^0.99 up to 1,000 is 7.729.
  expect(drawn[0]![1]).toBeCloseTo(1 / 7.729, 2);
  expect(drawn.filter(([key]) => key < 0 || key > 999)).toEqual([]);
});

it.each(DISTRIBUTIONS)("keeps ranges within the key space: %s", (distribution) => {
  const prng = createPrng(1);
  for (const [count, span] of [
    [1, 1],
    [2, 1],
    [3, 3],
    [25, 10],
  ] as const) {
    const pick = pickerOf(distribution, count);
    const firsts = Array.from({ length: 200 }, () => pick(prng, count, span));
    expect(firsts.filter((first) => !(first >= 0 && first + span <= count))).toEqual([]);
    expect(firsts).toContain(count - span);
  }
});

it("draws the calls of a mix by their weights", () => {
  const { calls } = parseMix("range:20+put:10+insert:5+list:15+read-modify-write:30+txn:15+put:5");
  const choose = chooserOf(calls, createSource({ ...DEFAULT_LOAD, endpoints: [], keyCount: 1000 }));
  const request = Buffer.alloc(1024);
  const kinds = shares(() => {
    const [operation, state] = [choose(), { startedMs: 0, key: 0, revision: 0, records: 0 }];
    const length = operation.write(request, 0, state);
    if (operation.path.endsWith("Txn")) return "txn";
    if (operation.makesRevision) return state.key < 1000 ? "put" : "insert";
    if (operation.next !== undefined) return "modify";
    return length > 2 + DEFAULT_LOAD.keyBytes ? "list" : "range";
  });
  const percents = Object.fromEntries(
    kinds.map(([kind, share]) => [kind, Math.round(share * 100)]),
  );
  expect(percents).toEqual({ range: 20, put: 15, insert: 5, list: 15, modify: 30, txn: 15 });
});

it("says so if it adds puts to a mix that would empty the store", () => {
  expect(parseMix("put:40+delete:10+range:50").title).toBe("40 % put, 10 % delete, 50 % range");
  expect(parseMix("delete:50+txn:10+range:40").title).toBe(
    "30 % delete, 10 % txn, 40 % range, 20 % put (puts were added, to replace the deleted keys)",
  );
});

it("takes ycsb for all six", () => {
  const names = findWorkloads(["put", "ycsb"]).map(({ name }) => name);
  expect(names.join()).toBe("put,ycsb-a,ycsb-b,ycsb-c,ycsb-d,ycsb-e,ycsb-f");
});
