import { packedOf, type View } from "@kvorum/backends";
import { expect, test } from "vitest";
import { differenceOf, hashesOf } from "./content-hashes.ts";
import { RecordSample } from "./sample.ts";

type Pair = readonly [key: string, value: string];

const batchOf = (pairs: readonly Pair[]) => ({
  keys: pairs.map(([key]) => Buffer.from(key)),
  values: pairs.map(([, value]) => Buffer.from(value)),
});

function digest(...batches: (readonly Pair[])[]) {
  const view: View = {
    async *scan(bucket) {
      if (bucket === "lease") yield* batches.map(batchOf);
    },
    close: async () => {},
  };
  return hashesOf(view, () => {});
}

const [A, B, C]: [Pair, Pair, Pair] = [
  ["a", "one"],
  ["b", ""],
  ["c", "three"],
];

test("a digest does not depend on the batches", async () => {
  const stores = { source: await digest([A, B, C]), copy: await digest([A], [B, C]) };
  expect(differenceOf(stores)).toBeUndefined();
});

test.each<[string, Pair[]]>([
  ["a lost record", [A, C]],
  ["a changed value", [["a", "onE"], B, C]],
  ["another order", [B, A, C]],
  ["a byte that moved from a value to its key", [["ao", "ne"], B, C]],
])("%s shows, with its bucket", async (_, pairs) => {
  const stores = { source: await digest([A, B, C]), copy: await digest(pairs) };
  expect(differenceOf(stores)).toMatch(/^bucket "lease" has \d records .* instead of 3 records/);
});

test("a sample stays bounded, and has each part of the store in its proportion", () => {
  const sample = new RecordSample(2 ** 21);
  for (let batch = 0; batch < 200; batch++) {
    const value = (batch < 150 ? "a" : "b").repeat(2_000);
    sample.add("key", packedOf(batchOf(Array.from({ length: 100 }, (_, i) => [`${i}`, value]))));
  }
  expect(sample.bytes).toBeGreaterThan(2 ** 20 * 0.9);
  expect(sample.bytes).toBeLessThanOrEqual(2 ** 21);
  const values = sample.runs.flatMap((run) => run.values);
  const late = values.filter((value) => value[0] === "b".charCodeAt(0));
  expect(late.length / values.length).toBeCloseTo(0.25, 1);
});
