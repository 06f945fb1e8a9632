import { createPrng, utf8 } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { limits } from "../limits.ts";
import { encodeKeyValue } from "../record/key-value.ts";
import { ValueSort } from "./value-sort.ts";

const seed = testSeed();

const recordOf = (value: Uint8Array) =>
  encodeKeyValue({
    key: utf8("k"),
    createRevision: 1,
    modRevision: 1,
    version: 1,
    value,
    lease: 0n,
  });

/** @returns the numbers of the records in their order, and how many were read again */
function sorted(records: readonly Uint8Array[], isDescending: boolean, itemsMax: number) {
  let reads = 0;
  const read = (main: number) => {
    reads++;
    return records[main]!;
  };
  const sort = new ValueSort({ read, isDescending, itemsMax });
  for (const number of records.keys()) sort.add(number);
  reads = 0;
  while (!sort.step(77));
  return { order: Array.from({ length: sort.items.length }, (_, i) => sort.items.at(i)), reads };
}

test.each([
  [0, false, Infinity],
  [5, true, 5],
  [limits.sortRunRecords, false, Infinity],
  [20_000, false, Infinity],
  [20_000, true, Infinity],
  [20_000, true, 5_000],
])("%i values, descending %s, at most %d, as by a stable sort", (count, isDescending, itemsMax) => {
  const prng = createPrng(seed);
  const values = Array.from({ length: count }, () => Buffer.from(String(prng.below(3_000))));
  const sign = isDescending ? -1 : 1;
  const expected = [...values.keys()].sort((a, b) => sign * values[a]!.compare(values[b]!));
  const { order } = sorted(values.map(recordOf), isDescending, itemsMax);
  expect(order).toEqual(expected.slice(0, itemsMax));
});

test("long values make short runs, of which the merge reads one value at a time", () => {
  const records = Array(100).fill(recordOf(Buffer.alloc(limits.sortRunBytes / 20)));
  expect(sorted(records, false, 3)).toEqual({ order: [0, 1, 2], reads: 5 + 2 });
});
