import { keysOfChunk } from "@kvorum/api";
import { bytesToLatin1, createPrng } from "@kvorum/base";
import { expect, test } from "vitest";
import { TreeIndex } from "../key-index/tree-index.ts";
import { KeysByLease } from "./keys-by-lease.ts";
import { LeasedKeys } from "./leased-keys.ts";

const LEASES = [1n, 2n, 255n, 256n, -1n, 2n ** 63n - 1n, -(2n ** 63n)];
const LOST = 3n;
const BEGINNINGS = ["\0", "\x01", "/events/", "\xff"];

const textsOf = (chunks: Iterable<Uint8Array>) =>
  [...chunks].flatMap(keysOfChunk).map((key) => bytesToLatin1(key));

test("chunks have the keys as of the call, whatever changes before they are read", () => {
  const keys = new LeasedKeys();
  const before = Array.from({ length: 1_000 }, (_, i) => `/${"x".repeat(i % 200)}/${i}`).sort();
  for (const key of before) keys.add(1n, key);
  const chunks = keys.chunksOf(1n);
  for (const key of before) {
    keys.delete(1n, key);
    keys.add(1n, `${key}/moved`);
  }
  expect(textsOf(chunks)).toEqual(before);
});

test.each([1, 2, 3])("agrees with a model that has a Set for each lease, seed %i", (seed) => {
  const prng = createPrng(seed);
  const keys = new LeasedKeys();
  const model = new Map(LEASES.map((lease) => [lease, new Set<string>()]));
  for (let round = 0; round < 60; round++) {
    const lease = LEASES[prng.below(LEASES.length)]!;
    const set = model.get(lease)!;
    const keptShare = prng.below(3) / 2;
    for (const key of [...set].sort().slice(set.size * keptShare)) {
      keys.delete(lease, key);
      set.delete(key);
    }
    for (let i = prng.below(2) * prng.below(2_000); i > 0; i--) {
      const key = BEGINNINGS[prng.below(BEGINNINGS.length)]! + prng.below(1_000);
      keys.add(lease, key);
      set.add(key);
    }
    for (const [each, wanted] of model) {
      const sorted = [...wanted].sort();
      expect([...keys.of(each)].join()).toBe(sorted.join());
      if (round % 10 === 9) expect(textsOf(keys.chunksOf(each)).join()).toBe(sorted.join());
      expect(keys.countOf(each)).toBe(sorted.length);
      const span = sorted.length === 0 ? undefined : { first: sorted[0], last: sorted.at(-1) };
      expect(keys.spanOf(each)).toEqual(span);
    }
  }
});

test("takes the keys of an index, but for those whose lease is lost", () => {
  const prng = createPrng(1);
  const index = new TreeIndex();
  const model = new Map<string, bigint>();
  for (let main = 2; main < 6_000; main++) {
    const key = BEGINNINGS[prng.below(BEGINNINGS.length)]! + prng.below(1_000);
    model.set(key, [...LEASES, 0n, LOST][prng.below(LEASES.length + 2)]!);
    index.put(key, main, 0, model.get(key)!);
  }
  const found = new KeysByLease(index, (lease) => lease !== LOST);
  expect(model.get(found.keyOfLostLease!)).toBe(LOST);
  const keys = new LeasedKeys(found);
  for (const lease of LEASES) {
    keys.add(lease, "/later");
    const wanted = [...model.keys()].filter((key) => model.get(key) === lease);
    expect([...keys.of(lease)]).toEqual([...wanted, "/later"].sort());
  }
  expect([...keys.of(LOST)]).toEqual([]);
  expect(new KeysByLease(index, (lease) => lease !== LOST).keyOfLostLease).toBeUndefined();
});
