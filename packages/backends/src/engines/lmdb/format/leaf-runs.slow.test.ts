import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createPrng } from "@kvorum/base";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { expect, test } from "vitest";
import type { Op } from "../../../port/port.ts";
import { READ_AHEAD_PAGES_MAX } from "../../../shared/limits.ts";
import { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { BatchMemory } from "../../../shared/scan/batch-memory.ts";
import { countPagesRead } from "../../../testing/count-pages-read.ts";
import { dataFile } from "../data-file.ts";
import { StoreCopy } from "../defragment/store-copy.ts";
import { engine } from "../engine.ts";
import { openEnvironment } from "../environment.ts";
import { LMDB_RUN_PAGES_MAX, LMDB_VALUES_AHEAD_PAGES } from "../limits.ts";
import { FileView } from "./file-view.ts";
import { leafRuns } from "./leaf-runs.ts";
import { BIG_DATA, HEADER_BYTES, NODE_BYTES } from "./page-format.ts";
import { verifyRoots, verifyTables } from "./verify.ts";

const seed = testSeed();
const parent = scratchDirectory("lmdb-runs");

const RECORDS = 12_000;
const ROUNDS = 12;

/** A closed store from which compactions have taken a record here and there, round after round. */
async function agedFile(valueBytes: (i: number) => number): Promise<string> {
  const directory = scratchDirectory("aged");
  const store = await engine.open({ directory });
  const opOf = (i: number, value?: Buffer): Op => ({
    bucket: "key",
    key: revisionKey(i, 0),
    value,
  });
  await store.commit(Array.from({ length: RECORDS }, (_, i) => opOf(i, noise(valueBytes(i), i))));
  const random = createPrng(1);
  for (let round = 0; round < ROUNDS; round++) {
    await store.commit(Array.from({ length: 200 }, () => opOf(random.below(RECORDS))));
  }
  await store.close();
  return dataFile(directory, 1);
}

const small = await agedFile(() => 300);
const large = await agedFile((i) => (i % 4 === 0 ? 9_000 : 300));
const { pageBytes } = verifyRoots(small)!.meta;

const pagesRead = (work: (readAhead: ReadAhead) => void, { isCold = true } = {}) =>
  countPagesRead(work, { pageBytes, isCold });

function scan(file: string, readAhead: ReadAhead): void {
  const view = new FileView({ file, isVerified: true }, readAhead);
  let records = 0;
  for (const { count } of view.scan("key", {}, new BatchMemory())) records += count;
  view.close();
  expect(records).toBe(verifyRoots(file)!.tables[0]!.tree.entries);
}

test.each([small, large])("the check reads each page of a scattered tree once (%#)", (file) => {
  const structure = verifyRoots(file)!;
  const { leafPages, branchPages } = structure.tables[0]!.tree;
  const { all, unasked } = pagesRead((by) => [...verifyTables(file, structure, by)]);
  expect(all).toBe(leafPages + branchPages);
  expect(unasked).toBe(branchPages);
});

test.each([small, large])("a scan asks for leaves and values before it reads them (%#)", (file) => {
  const { leafPages, branchPages, overflowPages } = verifyRoots(file)!.tables[0]!.tree;
  const { unasked, advised } = pagesRead((by) => scan(file, by));
  expect(advised).toBe(leafPages + overflowPages);
  // And the roots.
  expect(unasked).toBeLessThan(branchPages + 32);
});

test("the next values are prefetched while the caller works on the current ones", () => {
  // Each leaf has one value that fills a group.
  const file = join(parent, "groups");
  const leaf = Buffer.alloc(pageBytes);
  const node = HEADER_BYTES + 2;
  leaf.writeUInt16LE(2, 20);
  leaf.writeUInt16LE(2, HEADER_BYTES);
  leaf.writeUInt32LE(LMDB_VALUES_AHEAD_PAGES * pageBytes - HEADER_BYTES, node);
  leaf.writeUInt16LE(BIG_DATA, node + 4);
  leaf.writeUInt32LE(1_000, node + NODE_BYTES);
  writeFileSync(file, Buffer.concat(Array.from({ length: 8 }, () => leaf)));
  const events: (number | string)[] = [];
  const readAhead = new ReadAhead({
    warn: expect.fail,
    advise: (_, at) => at === 1_000 * pageBytes && events.push("values"),
  });
  const descriptor = openSync(file, "r");
  const leaves = [2, 4, 6].map((number) => ({ number }));
  for (const [first] of leafRuns({ descriptor, pageBytes, readAhead }, leaves, "values")) {
    events.push(first!.number);
  }
  closeSync(descriptor);
  expect(events).toEqual(["values", "values", 2, "values", 4, 6]);
});

test("the copy of a defragmentation prefetches, too", async () => {
  const { leafPages, overflowPages } = verifyRoots(large)!.tables[0]!.tree;
  const source = openEnvironment(large);
  const { advised } = pagesRead((readAhead) => {
    const copy = new StoreCopy(source, join(parent, "copy.mdb"), { readAhead });
    copy.finish();
    copy.close();
  });
  await source.root.close();
  expect(advised).toBeGreaterThan(0.9 * (leafPages + overflowPages));
});

test("nothing is prefetched while no read goes to the disk", () => {
  expect(pagesRead((by) => scan(large, by), { isCold: false }).advised).toBe(0);
});

test("adjacent leaves form runs, which are left to the system's readahead", () => {
  const numbers = [9, ...Array.from({ length: LMDB_RUN_PAGES_MAX + 2 }, (_, i) => 20 + i)];
  const leaves = numbers.map((number) => ({ number }));
  const { advised } = pagesRead((readAhead) => {
    const runs = [...leafRuns({ descriptor: -1, pageBytes, readAhead }, leaves, "values")];
    expect(runs.map(({ length }) => length)).toEqual([1, LMDB_RUN_PAGES_MAX, 2]);
    expect(runs.flat()).toEqual(leaves);
  });
  expect(advised).toBe(0);
});

test(`damaged leaves are no error here, and bring a bounded number of hints (seed ${seed})`, () => {
  const random = createPrng(seed);
  const bytes = readFileSync(large).subarray(0, 2_000 * pageBytes);
  for (let page = 0; page < bytes.length; page += pageBytes) {
    for (let i = 0; i < 200; i++) {
      const at = page + 2 * random.below(i % 2 === 0 ? HEADER_BYTES : pageBytes / 2);
      bytes.writeUInt16LE([BIG_DATA, random.below(pageBytes), 0xffff][random.below(3)]!, at);
    }
  }
  const damaged = join(parent, "damaged");
  writeFileSync(damaged, bytes);
  const leaves = [2 ** 47, ...Array.from({ length: 1_100 }, (_, i) => 2 * i)];
  let [askedPages, mostPages, runs] = [0, 0, 0];
  const readAhead = new ReadAhead({
    warn: expect.fail,
    advise(_, at, length) {
      if (!Number.isSafeInteger(at)) expect.fail(`a hint at ${at}`);
      askedPages += length / pageBytes;
    },
  });
  const file = { descriptor: openSync(damaged, "r"), pageBytes, readAhead };
  for (const _ of leafRuns(
    file,
    leaves.map((number) => ({ number })),
    "values",
  )) {
    [askedPages, mostPages] = [0, Math.max(mostPages, askedPages)];
    runs++;
  }
  closeSync(file.descriptor);
  expect(runs).toBe(leaves.length);
  expect(mostPages).toBeGreaterThan(0);
  expect(mostPages).toBeLessThanOrEqual(leaves.length + 2 * READ_AHEAD_PAGES_MAX);
});
