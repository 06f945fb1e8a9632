import { createPrng } from "@kvorum/base";
import { expect, test } from "vitest";
import { LeasedKeys } from "./leased-keys.js";

const LEASES = [1n, 2n, 255n, 256n, -1n, 2n ** 63n - 1n, -(2n ** 63n)];
const BEGINNINGS = ["\0", "\x01", "/events/", "\xff"];

test.each([1, 2, 3])("has what a set for each lease has, seed %i", (seed) => {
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
      expect(keys.of(each).join()).toBe(sorted.join());
      const span = sorted.length === 0 ? undefined : { first: sorted[0], last: sorted.at(-1) };
      expect(keys.spanOf(each)).toEqual(span);
    }
  }
});
