import { fstatSync, renameSync, statSync } from "node:fs";
import { createPrng, SimulatedClock } from "@kvorum/base";
import { scratchDirectory } from "@kvorum/base/testing";
import { revisionKey } from "@kvorum/conformance";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import type { FastBackend } from "../../../port/fast-paths.ts";
import { COLD_READS_SAMPLE_PERIOD } from "../../../shared/limits.ts";
import { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { engine } from "../engine.ts";
import { FIRST_KEY, LAST_KEY, rangeOfKey, storedKey } from "../key-codec.ts";
import { LEVELDB_HINT_TABLES_MS } from "../limits.ts";
import { BlockHints } from "./block-hints.ts";
import { BlockIndexes } from "./block-indexes.ts";
import { readLiveFiles } from "./read-live-files.ts";
import type { StoredRange } from "./record-cursor.ts";
import { blocksIn, TableCursor } from "./table-cursor.ts";
import { TableFiles } from "./table-files.ts";
import type { LiveTable } from "./version-edit.ts";

const RECORDS = 3_000;
const directory = scratchDirectory("hints");
const files = new TableFiles(directory);
const keyOf = (i: number) => Buffer.from(revisionKey(2 * i, 0));
let tables: LiveTable[];

beforeAll(async () => {
  const random = createPrng(1);
  const noise = () =>
    Buffer.from(Uint32Array.from({ length: 1_000 }, () => random.below(2 ** 30)).buffer);
  const store = await engine.open({ directory });
  for (let from = 0; from < RECORDS; from += 300) {
    const keys = Array.from({ length: 300 }, (_, i) => keyOf(from + i));
    await store.commit(keys.map((key) => ({ bucket: "key", key, value: noise() })));
  }
  await store.defragment(() => {});
  await store.close();
  tables = [...(await readLiveFiles(directory))!.tables.values()];
  expect(tables.length).toBeGreaterThan(1);
});
afterAll(() => {
  files.close();
});

test("a search of the stored index finds the blocks that one of its entries does", () => {
  const indexes = new BlockIndexes();
  const ranges: StoredRange[] = [{ gte: FIRST_KEY, lt: LAST_KEY }];
  // Keys that are there, and those between them.
  for (let main = 0; main <= 2 * RECORDS; main++) {
    ranges.push(rangeOfKey("key", revisionKey(main, 0)));
  }
  for (const table of tables.map(({ number }) => files.table(number))) {
    const { data } = table.parts!;
    const expected = ranges.map((range) => blocksIn(data, range).map(({ block }) => block));
    expect(ranges.map((range) => indexes.blocksIn(table, range))).toEqual(expected);
  }
});

/** Hints that know the tables, and the keys in the blocks that they name. */
async function hintsOf(liveTables = async () => tables) {
  const clock = new SimulatedClock();
  const hints = new BlockHints({ directory, clock, indexes: new BlockIndexes(), liveTables });
  const hinted = async (keys: readonly Buffer[]): Promise<string[][]> => {
    const blocks: string[][] = [];
    const advise = (descriptor: number, position: number) => {
      blocks.push(keysAt(fstatSync(descriptor).ino, position));
    };
    hints.give({ advise }, keys);
    await new Promise((resolve) => setImmediate(resolve));
    return blocks;
  };
  await hinted([]);
  return { hints, hinted, clock };
}

function keysAt(inode: number, position: number): string[] {
  const { file, descriptor, parts } = tables
    .map(({ number }) => files.table(number))
    .find((table) => statSync(table.file, { throwIfNoEntry: false })?.ino === inode)!;
  const data = parts!.data.filter(({ block }) => block.offset === position);
  const all = { gte: FIRST_KEY, lt: LAST_KEY };
  const cursor = new TableCursor([{ file, descriptor, parts: { meta: [], data } }], all);
  const keys: string[] = [];
  while (cursor.advance()) keys.push(cursor.key.toString("hex", 0, cursor.keyLength));
  return keys;
}

test("the block of each key is hinted at, once, and no other", async () => {
  const { hints, hinted } = await hintsOf();
  const keys = [2_999, 0, 1_500, 1].map(keyOf);
  const blocks = await hinted(keys);
  expect(blocks).toHaveLength(3);
  for (const key of keys) expect(blocks.flat()).toContain(storedKey("key", key).toString("hex"));
  hints.close();
});

test("a table that is gone gets no hint, and the list is asked for again in time", async () => {
  const liveTables = vi.fn(async () => tables);
  const { hints, hinted, clock } = await hintsOf(liveTables);
  const first = tables.toSorted((a, b) => a.smallest.compare(b.smallest))[0]!;
  const { file } = files.table(first.number);
  renameSync(file, `${file}.away`);
  const blocks = await hinted([keyOf(0), keyOf(2_999)]).finally(() =>
    renameSync(`${file}.away`, file),
  );
  expect(blocks).toHaveLength(1);
  expect(liveTables).toHaveBeenCalledTimes(1);
  clock.advance(LEVELDB_HINT_TABLES_MS);
  await hinted([]);
  expect(liveTables).toHaveBeenCalledTimes(2);
  hints.close();
});

test("a store reads ahead once its records come from the disk", async () => {
  let diskReads = 0;
  const spies = [
    vi.spyOn(ReadAhead.prototype, "isPossible").mockReturnValue(true),
    vi.spyOn(ReadAhead.prototype, "diskReads").mockImplementation(() => (diskReads += 100)),
  ];
  const advise = vi.spyOn(ReadAhead.prototype, "advise").mockReturnValue();
  const store: FastBackend = await engine.open({ directory });
  try {
    expect(store.isCold).toBe(false);
    for (let i = 0; i < COLD_READS_SAMPLE_PERIOD; i++) store.get("key", keyOf(i));
    expect(store.isCold).toBe(true);
    const hintsGiven = () => {
      store.readAhead!([keyOf(1_000)]);
      return advise.mock.calls.length;
    };
    await expect.poll(hintsGiven).toBeGreaterThan(0);
  } finally {
    for (const spy of [...spies, advise]) spy.mockRestore();
    await store.close();
  }
});
