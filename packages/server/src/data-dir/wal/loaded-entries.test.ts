import { type Entry, EntryType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { LoadedEntries } from "./loaded-entries.ts";
import { makeEntries } from "./test-support.ts";

const bytes = (entries: readonly Entry[]) => entries.map(({ data }) => data.length);

test("keeps the data of the newest entries and of those that are to be applied", () => {
  const entries = new LoadedEntries({ applied: 6, bytesMax: 300 });
  for (const entry of makeEntries(1, 5, { bytes: 100 })) entries.add(entry);
  expect([bytes(entries.list), entries.unloadedTo]).toEqual([[0, 0, 100, 100, 100], 2]);
  for (const entry of makeEntries(6, 5, { bytes: 100 })) entries.add(entry);
  expect(bytes(entries.list)).toEqual([0, 0, 0, 0, 0, 0, 100, 100, 100, 100]);
  expect(entries.unloadedTo).toBe(6);
});

test("keeps changes of members, and begins again where a leader replaced entries", () => {
  const entries = new LoadedEntries({ applied: 9, bytesMax: 200 });
  const [change, ...others] = makeEntries(1, 6, { bytes: 100 });
  entries.add({ ...change!, type: EntryType.ConfChange });
  for (const entry of others) entries.add(entry);
  expect([bytes(entries.list), entries.unloadedTo]).toEqual([[100, 0, 0, 0, 100, 100], 4]);
  entries.cut(2);
  expect([bytes(entries.list), entries.unloadedTo]).toEqual([[100, 0], 2]);
  for (const entry of makeEntries(3, 3, { term: 2, bytes: 100 })) entries.add(entry);
  expect([bytes(entries.list), entries.unloadedTo]).toEqual([[100, 0, 0, 100, 100], 3]);
  entries.cut(0);
  expect(entries.unloadedTo).toBe(0);
});

test("leaves a backlog of committed entries on the disk", () => {
  const entries = new LoadedEntries({ applied: 1, bytesMax: 100 });
  for (const entry of makeEntries(1, 6, { bytes: 100 })) entries.add(entry, entry.index - 2);
  expect([bytes(entries.list), entries.unloadedTo]).toEqual([[0, 0, 0, 0, 100, 100], 4]);
});

test("counts tiny entries with their object overhead", () => {
  const entries = new LoadedEntries({ applied: 5, bytesMax: 500, entryOverheadBytes: 200 });
  for (const entry of makeEntries(1, 5, { bytes: 10 })) entries.add(entry);
  expect(bytes(entries.list)).toEqual([0, 0, 0, 10, 10]);
});
