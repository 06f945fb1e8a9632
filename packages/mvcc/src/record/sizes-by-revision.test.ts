import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { SizesByRevision } from "./sizes-by-revision.ts";

test("gives each size once, whatever was taken before and however far revisions are apart", () => {
  const seed = testSeed();
  const prng = createPrng(seed);
  const sizes = new SizesByRevision();
  const held = new Map<string, number>();
  const wrong: string[] = [];
  let main = 0;
  for (let round = 0; round < 20; round++) {
    for (let i = 0; i < 3_000; i++) {
      main += prng.below(1_000) === 0 ? 2 ** 33 : 1 + prng.below(3);
      const subs = prng.below(10) === 0 ? 1 + prng.below(5) : 1;
      for (let sub = 0; sub < subs; sub++) {
        const bytes = 17 + prng.below(2_000_000);
        sizes.add(main, sub, bytes);
        held.set(`${main}.${sub}`, bytes);
      }
    }
    const share = prng.below(100);
    for (const [revision, bytes] of held) {
      if (prng.below(100) >= share) continue;
      const [takenMain, takenSub] = revision.split(".").map(Number);
      for (const expected of [bytes, 0])
        if (sizes.take(takenMain!, takenSub!) !== expected) wrong.push(revision);
      held.delete(revision);
    }
  }
  for (const [revision, bytes] of held) {
    const [takenMain, takenSub] = revision.split(".").map(Number);
    if (sizes.take(takenMain!, takenSub!) !== bytes) wrong.push(revision);
  }
  expect(wrong).toEqual([]);
  expect(sizes.take(main, 99)).toBe(0);
});

test("tells where the records from a revision on reach a weight, across blocks", () => {
  const sizes = new SizesByRevision();
  for (let main = 10; main < 5_010; main++) for (const sub of [0, 1]) sizes.add(main, sub, 30);
  sizes.take(11, 0);
  const endOf = (main: number, sub: number, records: number) =>
    sizes.endOf({ main, sub }, { bytes: 50 * records, extraBytes: 20 });
  expect([endOf(0, 0, 1), endOf(10, 0, 2), endOf(10, 1, 2), endOf(10, 1, 3)]).toEqual([
    11, 11, 12, 13,
  ]);
  expect(endOf(12, 0, 9_000)).toBe(4_512);
  expect(endOf(5_009, 0, 3)).toBe(Number.POSITIVE_INFINITY);
});
