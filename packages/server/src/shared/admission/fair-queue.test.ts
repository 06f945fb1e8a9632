import { expect, test } from "vitest";
import { FairQueue } from "./fair-queue.ts";

const [busy, calm] = [{}, {}];

test("clients take turns, each with its oldest first", () => {
  const queue = new FairQueue<string>();
  for (let i = 0; i < 3_000; i++) queue.add(busy, `busy ${i}`);
  queue.add(calm, "calm 0");
  queue.add(calm, "calm 1");
  const taken = Array.from({ length: 5 }, () => queue.take());
  expect(taken).toEqual(["busy 0", "calm 0", "busy 1", "calm 1", "busy 2"]);
  expect([queue.has(busy), queue.has(calm), queue.size]).toEqual([true, false, 2_997]);
  for (let i = 3; i < 3_000; i++) expect(queue.take()).toBe(`busy ${i}`);
  expect([queue.take(), queue.size, queue.has(busy)]).toEqual([undefined, 0, false]);
});

test("stale items are dropped from the head of each queue", () => {
  const queue = new FairQueue<number>();
  for (const item of [1, 2, 9, 3]) queue.add(busy, item);
  queue.add(calm, 4);
  const dropped: number[] = [];
  queue.dropStale(
    (item) => item < 5,
    (item) => dropped.push(item),
  );
  expect(dropped).toEqual([1, 2, 4]);
  expect([queue.size, queue.has(calm), queue.take(), queue.take()]).toEqual([2, false, 9, 3]);
});

test("a client that is skipped does not accumulate the items that it has given up", () => {
  const queue = new FairQueue<number>((item) => item > 0);
  queue.add(busy, 0);
  expect([queue.take(() => true), queue.size]).toEqual([undefined, 0]);
  for (let i = 1; i <= 1_000; i++) queue.add(busy, i);
  queue.rejoin(busy);
  expect([queue.size, queue.take()]).toEqual([2, 0]);
});
