import { SimulatedClock } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import { expect, test } from "vitest";
import type { WantedEntries } from "../../../data-dir/wal/entry-reader.ts";
import { serverLimits } from "../../../shared/limits.ts";
import { UnloadedEntries } from "./unloaded-entries.ts";

function entriesFrom(first: number, count: number): Entry[] {
  return Array.from({ length: count }, (_, i) => {
    return { type: EntryType.Normal, term: 1, index: first + i, data: new Uint8Array(0) };
  });
}

function open(read: (wanted: WantedEntries) => Promise<Entry[]>, applied = () => 80) {
  const events: string[] = [];
  let compacted = 0;
  const clock = new SimulatedClock();
  const entries = new UnloadedEntries({
    clock,
    node: {
      unloaded: { first: 10, last: 90 },
      lastIndex: 100,
      get appliedIndex() {
        return applied();
      },
      termAt: (index) => (index > compacted ? 1 : undefined),
      loaded: () => void events.push("loaded"),
      compact: (index) => {
        compacted = index;
        events.push(`compact ${index}`);
      },
    },
    log: {
      read: (wanted) => {
        events.push(`read ${wanted.first}..${wanted.last}`);
        return read(wanted);
      },
    },
    wake: () => void events.push("wake"),
    logger: { warn: (text) => void events.push(text) },
  });
  return { entries, events, clock };
}

const settled = () => new Promise((resolve) => setImmediate(resolve));

test("are read once for all who ask, then are there from any place on", async () => {
  const { entries, events } = open(async ({ first }) => entriesFrom(first, 5));
  expect([entries.from(10), entries.from(10), entries.from(12)]).toEqual(Array(3).fill(undefined));
  await settled();
  expect(events).toEqual(["read 10..90", "loaded", "wake"]);
  expect(entries.from(10)).toEqual(entriesFrom(10, 5));
  expect(entries.from(12)).toEqual(entriesFrom(12, 3));
  expect(entries.from(15)).toBeUndefined();
  await settled();
  expect(events.slice(3)).toEqual(["read 15..90", "loaded", "wake"]);
});

test("two followers at different places take turns", async () => {
  const { entries } = open(async ({ first }) => entriesFrom(first, 5));
  const followers = [{ next: 10 }, { next: 60 }];
  for (let round = 0; round < 7; round++) {
    for (const one of followers) while (entries.from(one.next) !== undefined) one.next += 5;
    await settled();
  }
  expect(followers).toEqual([{ next: 25 }, { next: 75 }]);
});

test("are kept only while somebody uses them", async () => {
  const { entries, clock } = open(async ({ first }) => entriesFrom(first, 5));
  entries.from(10);
  await settled();
  for (let i = 0; i < 3; i++) {
    clock.advance(serverLimits.walChunkIdleMs);
    expect(entries.from(10)).toHaveLength(5);
  }
  clock.advance(2 * serverLimits.walChunkIdleMs);
  expect(entries.from(10)).toBeUndefined();
});

test("what can't be read is given up, so that followers get a snapshot", async () => {
  const { entries, events } = open(() => Promise.reject(new Error("the disk broke")));
  expect(entries.from(10)).toBeUndefined();
  await settled();
  const text = "can't read old entries of the log; followers that need them get a snapshot";
  expect(events).toEqual(["read 10..90", text, "compact 80", "loaded", "wake"]);
});

test("what can't be read, nor given up yet, is tried again only once it is applied", async () => {
  let applied = 80;
  const { entries, events } = open(
    () => Promise.reject(new Error("broken")),
    () => applied,
  );
  for (applied of [80, 80, 84, 88]) {
    expect(entries.from(85)).toBeUndefined();
    await settled();
  }
  expect(events.filter((one) => one.startsWith("compact"))).toEqual(["compact 80", "compact 88"]);
});

test("nor do two followers take turns at what can't be read", async () => {
  const { entries, events } = open(() => Promise.reject(new Error("broken")));
  for (const low of [85, 87, 85, 87]) {
    entries.from(low);
    await settled();
  }
  expect(events.filter((one) => one.startsWith("read"))).toEqual(["read 85..90", "read 87..90"]);
});
