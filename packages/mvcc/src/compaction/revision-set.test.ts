import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { RevisionSet } from "./revision-set.ts";

const seed = testSeed();

test.each([undefined, 2 ** 18])("any revisions come back in order, in groups of %s", (mains) => {
  const prng = createPrng(seed);
  const added = Array.from({ length: 20_000 }, (): [number, number, boolean] => [
    [0, 2 ** 32, 2 ** 52][prng.below(3)]! + prng.below(600_000),
    [0, prng.below(5), 2 ** 32 - 1][prng.below(3)]!,
    prng.below(2) === 0,
  ]);
  const dead = new RevisionSet(mains);
  for (const revision of added) dead.add(...revision);
  while (!dead.sortSome(1_000));
  const taken: typeof added = [];
  while (taken.length < dead.count) dead.take(100, (...revision) => taken.push(revision));
  expect(taken).toEqual(added.sort((a, b) => a[0] - b[0] || a[1] - b[1] || +a[2] - +b[2]));
});

test("millions of revisions take almost no heap", () => {
  const dead = new RevisionSet();
  const before = process.memoryUsage().heapUsed;
  for (let main = 0; main < 8_000_000; main++) dead.add(main, 0, false);
  expect(process.memoryUsage().heapUsed - before).toBeLessThan(8 * dead.count);
});

test("the records of one long revision are sorted in steps", () => {
  const dead = new RevisionSet();
  for (let i = 0; i < 100_000; i++) dead.add(7, (i * 7_919) % 100_000, true);
  let steps = 1;
  while (!dead.sortSome(1_000)) steps++;
  expect(steps).toBeGreaterThan(10);
  const subs: number[] = [];
  dead.take(dead.count, (_main, sub) => subs.push(sub));
  expect(subs.findIndex((sub, i) => sub !== i)).toBe(-1);
});
