import { SimulatedClock } from "@kvorum/base";
import { revisionKey } from "@kvorum/conformance";
import { expect, test } from "vitest";
import { storedKey } from "../key-codec.ts";
import { backlogOf, CommitThrottle } from "./backlog.ts";
import type { LiveFiles } from "./version-edit.ts";

const MIB = 2 ** 20;

/** Tables side by side, from the revision `from` on, each over `width` revisions. */
function tables(level: number, { count = 1, sizeBytes = 8 * MIB, from = 0, width = 1 }) {
  return Array.from({ length: count }, (_, i) => ({
    level,
    sizeBytes,
    smallest: storedKey("key", revisionKey(from + i * width, 0)),
    largest: storedKey("key", revisionKey(from + (i + 1) * width - 1, 1)),
  }));
}

function live(...runs: ReturnType<typeof tables>[]): LiveFiles {
  const numbered = runs.flat().map((table, number) => [number, { ...table, number }] as const);
  return { tables: new Map(numbered), firstLog: 1, previousLog: 0, lastSequence: 0 };
}

/** 2,000 MiB in level 3; in level 2 deletions over so many tens of its tables, and new records. */
function store({ deletions, newMiB }: { deletions: number; newMiB: number }): LiveFiles {
  return live(
    tables(2, { count: deletions, sizeBytes: 1_000, width: 10 }),
    tables(2, { sizeBytes: newMiB * MIB, from: 1_000 }),
    tables(3, { count: 250 }),
  );
}

function pauseAfter(bytes: number, files: LiveFiles): number {
  const pace = new CommitThrottle(new SimulatedClock());
  pace.admit(bytes, files);
  return pace.admit(bytes, files);
}

test("there is a backlog when the upper levels have twice what they should", () => {
  const has = (level: number) => (count: number) =>
    backlogOf(live(tables(level, { count, sizeBytes: 2 * MIB }))) !== "none";
  expect([4, 7, 8].map(has(0))).toEqual([false, false, true]);
  expect([5, 9, 10].map(has(1))).toEqual([false, false, true]);
  expect(has(2)(100)).toBe(false);
});

test("a backlog is long while LevelDB works on a level with much under it", () => {
  expect(backlogOf(store({ deletions: 25, newMiB: 101 }))).toBe("long");
  expect(backlogOf(store({ deletions: 25, newMiB: 99 }))).toBe("none");
  expect(backlogOf(store({ deletions: 1, newMiB: 400 }))).toBe("none");
});

test.each([0, 1])("deletions count while they are still in level %i", (level) => {
  const files = live(
    tables(level, { sizeBytes: 1_000, width: 250 }),
    tables(2, { sizeBytes: 290 * MIB, from: 1_000 }),
    tables(3, { count: 250 }),
  );
  expect([backlogOf(files), pauseAfter(MIB, files)]).toEqual(["long", 500]);
});

test.each([
  ["an empty store", live()],
  ["a level within its size", store({ deletions: 25, newMiB: 99 })],
  ["a full level whose tables are only moved down", store({ deletions: 0, newMiB: 400 })],
  ["a full level with little under it", store({ deletions: 1, newMiB: 400 })],
])("commits do not wait for %s", (_, files) => {
  expect(pauseAfter(4 * MIB, files)).toBe(0);
});

test("a level stays below LevelDB's write stop while all levels under it are rewritten", () => {
  let newMiB = 150;
  for (let ms = 0, deletions = 25; deletions > 2; deletions = 25 - Math.floor(ms / 1_400)) {
    ms += Math.max(50, pauseAfter(4 * MIB, store({ deletions, newMiB })));
    newMiB += 4 / 3;
  }
  expect(newMiB).toBeGreaterThan(250);
  expect(newMiB).toBeLessThan(300);
});

test("no pause lets a request time out, and the time between commits counts as one", async () => {
  const full = store({ deletions: 25, newMiB: 400 });
  expect(pauseAfter(500 * MIB, full)).toBe(2_000);
  const clock = new SimulatedClock();
  const pace = new CommitThrottle(clock);
  pace.admit(MIB, full);
  await clock.advance(400);
  expect(pace.admit(MIB, full)).toBe(100);
  await clock.advance(600);
  expect([pace.admit(MIB, live()), pace.admit(MIB, live())]).toEqual([0, 0]);
});
