import { createPrng } from "@kvorum/base";
import { expect, it, onTestFinished, vi } from "vitest";
import { IntervalTree } from "./interval-tree.ts";
import { SelectorIndex } from "./selector-index.ts";
import type { Selector } from "./watcher.ts";

it("lets go of many ranges in a few sweeps, and keeps none", () => {
  const index = new SelectorIndex();
  const selectors = Array.from({ length: 4_000 }, (_, i) => index.acquire(`${i}/`, `${i}0`));
  onTestFinished(() => void vi.restoreAllMocks());
  const remove = vi.spyOn(IntervalTree.prototype, "remove");
  const sweep = vi.spyOn(IntervalTree.prototype, "sweep");
  for (const selector of selectors) index.release(selector);
  expect(remove.mock.calls.length).toBe(0);
  expect(sweep.mock.calls.length).toBeLessThan(10);
  expect(sweep.mock.contexts[0]).toHaveProperty("size", 0);
});

it("sweeps when the keys of a revision meet many ranges that nobody watches", () => {
  const index = new SelectorIndex();
  const selectors = Array.from({ length: 4_000 }, (_, i) => index.acquire(`${i}/`, `${i}0`));
  for (const selector of selectors.slice(1_500)) index.release(selector);
  onTestFinished(() => void vi.restoreAllMocks());
  const remove = vi.spyOn(IntervalTree.prototype, "remove");
  const found: Selector[] = [];
  for (const { key } of selectors) index.match(key, found);
  expect([found.length, index.size]).toEqual([1_500, 1_500]);
  expect(remove.mock.calls.length).toBeLessThanOrEqual(200);
});

it("finds the ranges that are watched and no others, while they come, go and come back", () => {
  const prng = createPrng(1);
  const below = (count: number) => Math.floor(prng.float() * count);
  const index = new SelectorIndex();
  const held: Selector[] = [];
  for (let step = 0; step < 4_000; step++) {
    const start = 10 + below(60);
    if (step % 200 < 100) held.push(index.acquire(`${start}`, `${start + 1 + below(3)}`));
    else index.release(held.splice(below(held.length), 1)[0]!);
    const watched = [...new Set(held)];
    expect(index.size).toBe(watched.length);
    if (step % 10 !== 0) continue;
    const key = `${10 + below(60)}`;
    const found: Selector[] = [];
    index.match(key, found);
    const expected = watched.filter((each) => each.key <= key && key < each.end!);
    expect(new Set(found)).toEqual(new Set(expected));
  }
});
