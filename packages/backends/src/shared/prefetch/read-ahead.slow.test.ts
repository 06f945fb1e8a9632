import { execFileSync } from "node:child_process";
import fs, { closeSync, openSync, readdirSync, readFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createPrng } from "@kvorum/base";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { prefetchRecords } from "../../engines/lmdb/format/prefetch-records.ts";
import { loadEngine } from "../../engines/load-engine.ts";
import { openConnection } from "../../engines/sqlite/connection.ts";
import { PagedTables } from "../../engines/sqlite/format/paged-tables.ts";
import type { FastBackend } from "../../port/fast-paths.ts";
import type { Op } from "../../port/port.ts";
import {
  COLD_READS_JUDGED_KEYS,
  COLD_READS_SAMPLE_INTERVAL_MS,
  COLD_READS_SAMPLE_PERIOD,
} from "../limits.ts";
import { ColdReads } from "./cold-reads.ts";
import { type PagedTree, type Purpose, pagesFrom, ReadAhead } from "./read-ahead.ts";

const seed = testSeed();

const RECORDS = 6_000;
const PAGE_BYTES = 4_096;
/** Far enough apart to share no page. */
const CHOSEN = Array.from({ length: 40 }, (_, i) => 1 + 149 * i);
const keyOf = (i: number) => revisionKey(i, 0);
const markOf = (i: number) => `<value ${i}>`;
const valueAt = (i: number) =>
  Buffer.concat([Buffer.from(markOf(i)), noise(i % 2 === 0 ? 300 : 9_000, i)]);

/** A closed store with small and large values, each of which begins with its mark. */
async function filled(engine: string): Promise<{ directory: string; path: string }> {
  const directory = scratchDirectory(engine);
  const store = await (await loadEngine(engine)).open({ directory });
  await store.commit(
    Array.from(
      { length: RECORDS },
      (_, i): Op => ({ bucket: "key", key: keyOf(i), value: valueAt(i) }),
    ),
  );
  await store.close();
  const name = readdirSync(directory).find((one) => /\.(mdb|sqlite)$/.test(one));
  return { directory, path: join(directory, name!) };
}

/** What each engine does before it deletes or reads the chosen records. */
const READ_AHEAD: Record<string, (path: string, purpose: Purpose, by: ReadAhead) => void> = {
  lmdb: (path, purpose, by) => prefetchRecords(by, { path, purpose }, CHOSEN.map(keyOf)),
  sqlite(path, purpose, by) {
    const connection = openConnection(path);
    const descriptor = openSync(path, "r");
    new PagedTables(connection, descriptor, purpose).readAhead(by, CHOSEN.map(keyOf));
    connection.close();
    closeSync(descriptor);
  },
};
const ENGINES = Object.keys(READ_AHEAD);

test.each(ENGINES)("%s: the records' pages are asked for, and few others", async (engine) => {
  const { path } = await filled(engine);
  const file = readFileSync(path);
  const advisedFor = (purpose: Purpose): Buffer => {
    const parts: Buffer[] = [];
    const advise = (_: number, at: number, bytes: number) =>
      parts.push(file.subarray(at, at + bytes));
    // So that the gaps between them are left out.
    const isUrgent = true;
    READ_AHEAD[engine]!(path, purpose, new ReadAhead({ warn: expect.fail, advise, isUrgent }));
    return Buffer.concat(parts);
  };
  const [deleting, reading] = [advisedFor("delete"), advisedFor("read")];
  expect(CHOSEN.filter((i) => !deleting.includes(markOf(i)))).toEqual([]);
  expect(CHOSEN.filter((i) => !reading.includes(markOf(i)))).toEqual([]);
  expect(CHOSEN.filter((i) => !reading.includes(valueAt(i).subarray(-16)))).toEqual([]);
  const pages = Math.max(deleting.length, reading.length) / PAGE_BYTES;
  expect(pages).toBeLessThan(4 * CHOSEN.length);
});

test.each(ENGINES)(`%s: no damaged page is an error (seed ${seed})`, async (engine) => {
  const { path } = await filled(engine);
  const random = createPrng(seed);
  let damaged = 0;
  class Damaging extends ReadAhead {
    override walk<Key>(tree: PagedTree<Key>, keys: readonly Key[]): void {
      const next = (page: Buffer, key: Key): readonly number[] => {
        const copy = Buffer.from(page);
        const reach = [32, 256, PAGE_BYTES][random.below(3)]!;
        for (let i = random.below(reach / 4); i > 0; i--)
          copy[random.below(reach)] = random.below(256);
        damaged++;
        return tree.next(copy, key);
      };
      super.walk({ ...tree, next }, keys);
    }
  }
  const by = new Damaging({ warn: expect.fail, advise() {} });
  for (let round = 0; round < 100; round++) {
    READ_AHEAD[engine]!(path, round % 2 === 0 ? "delete" : "read", by);
  }
  expect(damaged).toBeGreaterThan(100 * CHOSEN.length);
});

test("a cycle of pages ends the search", () => {
  const descriptor = openSync(process.execPath, "r");
  let steps = 0;
  const tree = { descriptor, pageBytes: PAGE_BYTES, root: 0, next: () => [steps++ % 2] };
  new ReadAhead({ warn: expect.fail, advise() {} }).walk({ ...tree, isLeaf: () => false }, ["key"]);
  closeSync(descriptor);
  expect(steps).toBe(20);
});

test.each([
  { isUrgent: false, pages: [10, 12, 21, 31], hints: "10+12 31+1" },
  { isUrgent: false, pages: [10, 18, 26, 34, 41, 43], hints: "10+32 43+1" },
  { isUrgent: false, pages: pagesFrom(10, 50), hints: "10+50" },
  { isUrgent: true, pages: [10, 11, 13], hints: "10+2 13+1" },
])("in the background near pages share a request: $hints", ({ isUrgent, pages, hints }) => {
  const descriptor = openSync(process.execPath, "r");
  const given: string[] = [];
  const advise = (_: number, at: number, bytes: number) =>
    given.push(`${at / PAGE_BYTES}+${bytes / PAGE_BYTES}`);
  const tree = {
    descriptor,
    pageBytes: PAGE_BYTES,
    root: 0,
    next: (_: Buffer, at: number) => [at],
  };
  new ReadAhead({ warn: expect.fail, advise, isUrgent }).walk(
    { ...tree, isLeaf: () => true },
    pages,
  );
  closeSync(descriptor);
  expect(given.join(" ")).toBe(hints);
});

test("lmdb skips prefetching when no descriptor is free", async () => {
  const { path } = await filled("lmdb");
  const advise = vi.fn();
  const open = vi.spyOn(fs, "openSync").mockImplementation(() => {
    throw Object.assign(new Error("too many open files"), { code: "EMFILE" });
  });
  syncBuiltinESMExports();
  try {
    READ_AHEAD.lmdb!(path, "read", new ReadAhead({ warn: expect.fail, advise }));
  } finally {
    open.mockRestore();
    syncBuiltinESMExports();
  }
  expect(advise).not.toHaveBeenCalled();
});

test("prefetching is used for many keys, as long as the process reads from a disk", () => {
  let blocks = 0;
  const readAhead = new ReadAhead({ warn: expect.fail, advise() {}, diskReads: () => blocks });
  expect([3, 1_000, 1_000].map((keys) => readAhead.pays(keys))).toEqual([false, true, false]);
  blocks += 8;
  expect([3, 1_000, 1_000].map((keys) => readAhead.pays(keys))).toEqual([false, true, false]);
});

test("reads count as cold from when a sampled one goes to the disk until hardly any does", () => {
  let blocks = 0;
  let nowMs = 0;
  const reads = new ColdReads(
    new ReadAhead({ warn: expect.fail, advise() {}, diskReads: () => blocks }),
    { nowMs: () => nowMs },
  );
  const read = (blocksOfEach: number, laterMs = COLD_READS_SAMPLE_INTERVAL_MS): boolean => {
    nowMs += laterMs;
    for (let i = 0; i < COLD_READS_SAMPLE_PERIOD; i++) {
      const before = reads.before();
      blocks += blocksOfEach;
      reads.after(before);
      // Somebody else's.
      blocks += 8;
    }
    return reads.isCold;
  };
  const readAhead = (pages: number, keys = COLD_READS_JUDGED_KEYS): boolean => {
    reads.readAhead(keys, () => {
      blocks += 8 * pages;
    });
    return reads.isCold;
  };
  expect([read(0), readAhead(100), read(8, 0), read(8)]).toEqual([false, false, false, true]);
  expect([readAhead(0, 1), readAhead(100), readAhead(50)]).toEqual([true, true, true]);
  expect(readAhead(3)).toBe(false);
});

describe("lmdb waits for no page after page of what is not in memory", () => {
  const keys = Array.from({ length: RECORDS / 12 }, (_, i) => keyOf(1 + 12 * i));
  const warnings: string[] = [];
  let store: FastBackend;

  beforeEach(async ({ skip }) => {
    if (process.platform !== "linux") skip("only Linux is asked to read ahead");
    const { directory, path } = await filled("lmdb");
    store = await (await loadEngine("lmdb")).open({
      directory,
      warn: (line) => warnings.push(line),
    });
    // Starts the thread, and waits for the check of the pages.
    await store.commit([{ bucket: "key", key: keyOf(0), value: undefined }]);
    execFileSync("dd", [`if=${path}`, "iflag=nocache", "count=0", "status=none"]);
  });
  afterEach(() => store?.close());

  async function expectFewFaults(skip: (why: string) => void, work: () => unknown): Promise<void> {
    const before = process.resourceUsage();
    await work();
    const { fsRead, majorPageFault } = process.resourceUsage();
    if (fsRead === before.fsRead) skip(`files in ${tmpdir()} are always in memory`);
    expect(warnings).toEqual([]);
    expect(majorPageFault - before.majorPageFault).toBeLessThan(keys.length / 4);
  }

  test("when it deletes", async ({ skip }) => {
    const deletions = keys.map((key): Op => ({ bucket: "key", key, value: undefined }));
    await expectFewFaults(skip, () => store.commit(deletions));
  });

  test("when it reads, once it has noticed", async ({ skip }) => {
    for (let i = 0; i < COLD_READS_SAMPLE_PERIOD; i++) store.get("key", keyOf(7 + 12 * i));
    await expectFewFaults(skip, () => {
      store.readAhead!(keys);
      for (const key of keys) store.get("key", key);
    });
  });
});
