import { type Entry, EntryType } from "@kvorum/raft";
import { expect, test } from "vitest";
import {
  CONF_STATE,
  createWal,
  hardState,
  makeEntries,
  newFileSystem,
  SYNC,
  texts,
  WAL_DIRECTORY,
} from "../../data-dir/wal/test-support.ts";
import { AppliedEntries } from "./applied-entries.ts";

async function openWal() {
  const fs = await newFileSystem();
  const wal = await createWal(fs, 4 * 1024);
  const log: Entry[] = [];
  return {
    wal,
    log,
    entries: new AppliedEntries({ fs, directory: WAL_DIRECTORY }),
    async write(first: number, count: number, term: number) {
      for (const entry of makeEntries(first, count, { term, bytes: 100 })) {
        log.length = entry.index - 1;
        log.push(entry);
        await wal.append(hardState(1), [entry], SYNC);
      }
    },
    snapshot: (index: number, term: number) =>
      wal.saveSnapshot({ index, term, confState: CONF_STATE }),
  };
}

async function readAll(entries: AppliedEntries, first: number, last: number) {
  const found: Entry[] = [];
  while (first + found.length <= last)
    found.push(...(await entries.read(first + found.length, last))!);
  return texts(found);
}

test("after a restart, reads the entries before it, and none that were replaced", async () => {
  const { wal, log, entries, write, snapshot } = await openWal();
  await write(1, 100, 1);
  await write(60, 30, 2);
  await snapshot(70, 2);
  await write(80, 60, 4);
  await write(125, 10, 5);
  for (const entry of log.slice(129)) entries.applied(entry);
  for (const first of [128, 85, 2]) {
    expect(await readAll(entries, first, 134)).toEqual(texts(log.slice(first - 1)));
  }
  await wal.close();
});

test.each([
  ["beyond the log", 80],
  ["within a stale tail", 40],
])("has nothing before a leader's snapshot %s", async (_, index) => {
  const { wal, log, entries, write, snapshot } = await openWal();
  await write(1, 50, 1);
  await snapshot(index, 3);
  await write(index + 1, 20, 3);
  entries.applied(log.at(-1)!);
  expect(await entries.read(30, 30)).toBeUndefined();
  expect(await entries.read(index, index)).toBeUndefined();
  expect(await readAll(entries, index + 1, index + 20)).toEqual(texts(log.slice(index)));
  await wal.close();
});

test("has nothing before a snapshot that is installed while it runs, or a purge", async () => {
  const { wal, log, entries, write, snapshot } = await openWal();
  await write(1, 50, 1);
  for (const entry of log.slice(0, 20)) entries.applied(entry);
  await snapshot(40, 3);
  await write(41, 200, 3);
  for (const entry of log.slice(40)) entries.applied(entry);
  expect(await entries.read(30, 30)).toBeUndefined();
  wal.releaseTo(230);
  wal.retainedSequence = async () => 0;
  await wal.purge(1);
  expect(await readAll(entries, 41, 50)).toEqual(texts(log.slice(40, 50)));
  wal.retainedSequence = undefined;
  await wal.purge(1);
  expect(await entries.read(51, 60)).toBeUndefined();
  await wal.close();
});

test.each([
  ["the start that forced it", 11],
  ["a start between its conf changes", 12],
  ["a later start", 15],
])("reads no entry that --force-new-cluster has discarded, in %s", async (_, firstApplied) => {
  const { wal, log, entries, write } = await openWal();
  await write(1, 60, 2);
  const forced = makeEntries(11, 2, { term: 2 }).map((entry) => {
    return { ...entry, type: EntryType.ConfChange };
  });
  await wal.append(hardState(12), forced, SYNC);
  log.splice(10, 50, ...forced);
  await write(13, 5, 3);
  for (const entry of log.slice(firstApplied - 1)) entries.applied(entry);
  expect(await readAll(entries, 8, 17)).toEqual(texts(log.slice(7)));
  await wal.close();
});
