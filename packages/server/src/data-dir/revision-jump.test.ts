import { expect, test } from "vitest";
import { jumpAt, targetOf } from "./revision-jump.ts";

const NOW_MS = Date.UTC(2030, 0);
const HOUR_MS = 3_600_000;
const jumped = (wallMs: number, latest: number) => targetOf(jumpAt(wallMs), latest);

test("a later jump passes what a cluster has written at 99,000 revisions a second", () => {
  const first = jumped(NOW_MS, 5);
  for (const seconds of [1, 60, 1e5, 1e8]) {
    const written = first + 99_000 * seconds;
    for (const latest of [5, first, written])
      expect(jumped(NOW_MS + 1_000 * seconds, latest)).toBeGreaterThan(written);
  }
});

test("the jump of a store that has just jumped doesn't pass the next one of an older store", () => {
  const second = jumped(NOW_MS + 1_000, jumped(NOW_MS, 5));
  expect(jumped(NOW_MS + 2_000, 5)).toBeGreaterThan(second);
});

test.each([
  ["at 1970", 0, 5],
  ["before 1970", -5_000_000, 5],
  ["just after its own start", Date.UTC(2026, 0) + 1_000, 5],
  ["in the next century", Date.UTC(2100, 0), 5],
  ["behind the store's last jump", NOW_MS - HOUR_MS, jumped(NOW_MS, 5)],
  ["far behind an explicit bump", NOW_MS, 8e15],
])("a clock %s gives a billion or more", (_, wallMs, latest) => {
  expect(jumped(wallMs, latest) - latest).toBeGreaterThanOrEqual(1e9);
  expect(jumped(wallMs, latest) - latest).toBeLessThan(11e9);
});

test.each([
  [60_000, 5],
  [NOW_MS, 8e15],
])("two jumps by a clock at %i from revision %i differ too", (wallMs, latest) => {
  expect(jumped(wallMs + 1_000, latest) - jumped(wallMs, latest)).toBe(100_000);
});

test("revisions follow the clock until 2054, and stay below 10^14", () => {
  expect(jumped(Date.UTC(2054, 0), 5)).toBeGreaterThan(jumped(Date.UTC(2053, 0), 5));
  for (let year = 2027; year < 2200; year++)
    expect(jumped(Date.UTC(year, 0), 9e13)).toBeLessThan(1e14);
});
