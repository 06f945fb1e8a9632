import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createPrng } from "@kvorum/base";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { afterAll, expect, test } from "vitest";
import { ReadAhead } from "../../../shared/prefetch/read-ahead.ts";
import { countPagesRead } from "../../../testing/count-pages-read.ts";
import { recordsOf, TestStore } from "../test-store.ts";
import { PageFile } from "./page-file.ts";
import { LEAF_CELL_BYTES, LocalSizes, VALUES_LEAF } from "./page-format.ts";
import { prefetchVacuum } from "./prefetch-vacuum.ts";
import { fetchValues } from "./prefetch-values.ts";
import { WalFrames } from "./wal-frames.ts";

const seed = testSeed();
const parent = scratchDirectory("sqlite-ahead");
const stores: TestStore[] = [];
afterAll(() => {
  for (const store of stores) store.close();
});

const RECORDS = 3_000;
const pageBytes = 4_096;

/** A store in which a third of the records were replaced by later ones, round after round. */
function storeAfter(rounds: number, valueBytes: (i: number) => number): TestStore {
  const store = new TestStore(join(parent, `${stores.length}.sqlite`));
  stores.push(store);
  const random = createPrng(1);
  let next = 0;
  const add = (length: number): void => {
    const numbers = Array.from({ length }, () => next++);
    store.put(
      "key",
      numbers.map((i) => [revisionKey(i, 0), noise(valueBytes(i), i)]),
    );
  };
  add(RECORDS);
  for (let round = 0; round < rounds; round++) {
    const dead = store.keys("key").filter(() => random.below(3) === 0);
    store.delete("key", dead);
    add(dead.length);
  }
  store.writer.pragma("wal_checkpoint(TRUNCATE)");
  return store;
}

const objectBytes = (i: number): number => (i % 100 === 0 ? 200_000 : 1_000 + ((i * 997) % 15_000));
const aged = { small: storeAfter(8, () => 600), large: storeAfter(8, objectBytes) };

function scanned(store: TestStore, { isCold = true } = {}) {
  const work = (readAhead: ReadAhead): void => {
    const view = store.view(undefined, readAhead);
    const records = recordsOf(view, "key");
    view.close();
    expect(records === store.select("key")).toBe(true);
  };
  return countPagesRead(work, { pageBytes, isCold });
}

// Half of the small ones still stand near one another.
test.each([
  ["small", aged.small, 0.6],
  ["large", aged.large, 0.1],
])("a scan of scattered %s values asks before it reads", (_, store, share) => {
  const { all, unasked, advised } = scanned(store);
  expect(unasked).toBeLessThan(all * share);
  expect(advised).toBeLessThan(store.writer.pragma("page_count", { simple: true }) as number);
});

test("nothing is prefetched for a new store, or for pages that are in memory", () => {
  const { all, advised } = scanned(storeAfter(0, objectBytes));
  expect(advised).toBeLessThan(all / 10);
  expect(scanned(aged.large, { isCold: false }).advised).toBe(0);
});

test(`damaged pages are no error here (seed ${seed})`, () => {
  const random = createPrng(seed);
  const pageCount = 300;
  const bytes = readFileSync(aged.large.file).subarray(0, pageCount * pageBytes);
  for (let page = 0; page < bytes.length; page += pageBytes) {
    if (random.below(2) === 0) bytes[page] = VALUES_LEAF;
    for (let i = 0; i < 40; i++) {
      bytes[page + 1 + random.below(i < 4 ? 16 : pageBytes - 1)] = random.below(256);
    }
  }
  const path = join(parent, "damaged");
  writeFileSync(path, bytes);
  const positions: number[] = [];
  const readAhead = new ReadAhead({
    warn: expect.fail,
    advise: (_, at, length) => void positions.push(at, at + length),
  });
  const [descriptor, frames] = [openSync(path, "r"), new WalFrames(`${aged.large.file}-wal`)];
  const pages = new PageFile({ path, descriptor, pageBytes, pageCount, frames, readAhead });
  const leaves = Array.from({ length: pageCount + 9 }, (_, i) => i);
  fetchValues(pages, new LocalSizes(pageBytes, pageBytes - LEAF_CELL_BYTES), leaves);
  frames.close();
  closeSync(descriptor);
  expect(positions.length).toBeGreaterThan(0);
  expect(positions.filter((at) => !(at >= 0 && at <= bytes.length))).toEqual([]);
});

test("before a step of a defragmentation the pages that it changes are asked for", () => {
  const store = storeAfter(8, objectBytes);
  const { writer, file } = store;
  const rowsOf = (sql: string): number[] => writer.prepare(sql).pluck().all() as number[];
  store.delete("key", store.keys("key").slice(0, RECORDS / 2));
  writer.pragma("wal_checkpoint(TRUNCATE)");
  const before = readFileSync(file);
  const used = rowsOf("SELECT pageno - 1 FROM dbstat");
  const step = { pageCount: before.length / pageBytes, stepPages: 1_000 };
  const advised = new Set<number>();
  const advise = (_: number, at: number, bytes: number): void => {
    for (let i = 0; i < bytes; i += pageBytes) advised.add((at + i) / pageBytes);
  };
  const descriptor = openSync(file, "r");
  prefetchVacuum(new ReadAhead({ warn: expect.fail, advise }), { descriptor, pageBytes }, step);
  writer.exec(`PRAGMA incremental_vacuum(${step.stepPages})`);
  writer.pragma("wal_checkpoint(TRUNCATE)");
  closeSync(descriptor);
  const after = readFileSync(file);
  const pageOf = (bytes: Buffer, i: number) => bytes.subarray(i * pageBytes, (i + 1) * pageBytes);
  const changed = used.filter((i) => i > 0 && !pageOf(before, i).equals(pageOf(after, i)));
  expect(changed.filter((i) => i < after.length / pageBytes).length).toBeGreaterThan(4);
  expect(changed.filter((i) => !advised.has(i))).toEqual([]);
  expect(advised.size).toBeLessThan(2 * step.stepPages);
});
