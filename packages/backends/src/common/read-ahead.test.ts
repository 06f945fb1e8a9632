import { execFileSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createPrng } from "@kvorum/base";
import { afterAll, expect, test } from "vitest";
import { noise, revisionKey } from "../conformance/model.js";
import { pagedTable } from "../lmdb/paged-table.js";
import { loadEngine } from "../load-engine.js";
import type { Op } from "../port.js";
import { openConnection } from "../sqlite/connection.js";
import { PagedTables } from "../sqlite/paged-tables.js";
import { type PagedTree, ReadAhead } from "./read-ahead.js";

const seed = Number(process.env.KVORUM_SEED ?? Math.floor(Math.random() * 2 ** 31));
const parent = mkdtempSync(join(tmpdir(), "kvorum-ahead-"));
afterAll(() => rmSync(parent, { recursive: true }));

const RECORDS = 6_000;
const PAGE_BYTES = 4_096;
/** Far enough apart to share no page. */
const CHOSEN = Array.from({ length: 40 }, (_, i) => 1 + 149 * i);
const keyOf = (i: number) => revisionKey(i, 0);
const markOf = (i: number) => `<value ${i}>`;

/** A closed store with small and large values, each of which begins with its mark. */
async function filled(engine: string): Promise<{ directory: string; path: string }> {
  const directory = mkdtempSync(join(parent, engine));
  const store = await (await loadEngine(engine)).open({ directory });
  await store.commit(
    Array.from({ length: RECORDS }, (_, i): Op => {
      const value = Buffer.concat([Buffer.from(markOf(i)), noise(i % 2 === 0 ? 300 : 9_000, i)]);
      return { bucket: "key", key: keyOf(i), value };
    }),
  );
  await store.close();
  const name = readdirSync(directory).find((one) => /\.(mdb|sqlite)$/.test(one));
  return { directory, path: join(directory, name!) };
}

/** What each engine's committing thread does before it deletes. */
const READ_AHEAD: Record<string, (path: string, descriptor: number, by: ReadAhead) => void> = {
  lmdb(path, descriptor, by) {
    by.walk(pagedTable({ path, descriptor }, "key")!, CHOSEN.map(keyOf));
  },
  sqlite(path, descriptor, by) {
    const connection = openConnection(path);
    new PagedTables(connection, descriptor).readAhead(by, CHOSEN.map(keyOf));
    connection.close();
  },
};

test.each(Object.keys(READ_AHEAD))(
  "%s: the records' pages are asked for, and few others",
  async (engine) => {
    const { path } = await filled(engine);
    const file = readFileSync(path);
    const pages: Buffer[] = [];
    const advise = (_: number, position: number, bytes: number) => {
      pages.push(file.subarray(position, position + bytes));
    };
    const descriptor = openSync(path, "r");
    READ_AHEAD[engine]!(path, descriptor, new ReadAhead({ warn: expect.fail, advise }));
    closeSync(descriptor);
    expect(CHOSEN.filter((i) => !pages.some((page) => page.includes(markOf(i))))).toEqual([]);
    expect(pages.length).toBeLessThan(4 * CHOSEN.length);
  },
);

test.each(Object.keys(READ_AHEAD))(
  `%s: no damaged page is an error (seed ${seed})`,
  async (engine) => {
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
    const descriptor = openSync(path, "r");
    const by = new Damaging({ warn: expect.fail, advise() {} });
    for (let round = 0; round < 100; round++) READ_AHEAD[engine]!(path, descriptor, by);
    closeSync(descriptor);
    expect(damaged).toBeGreaterThan(100 * CHOSEN.length);
  },
);

test("a way that goes round in a circle ends", () => {
  const descriptor = openSync(process.execPath, "r");
  let steps = 0;
  const tree = { descriptor, pageBytes: PAGE_BYTES, root: 0, next: () => [steps++ % 2] };
  new ReadAhead({ warn: expect.fail, advise() {} }).walk(tree, ["key"]);
  closeSync(descriptor);
  expect(steps).toBe(20);
});

test("it pays for many keys, as long as the process reads from a disk", () => {
  let blocks = 0;
  const readAhead = new ReadAhead({ warn: expect.fail, advise() {}, diskReads: () => blocks });
  expect([3, 1_000, 1_000].map((keys) => readAhead.pays(keys))).toEqual([false, true, false]);
  blocks += 8;
  expect([3, 1_000, 1_000].map((keys) => readAhead.pays(keys))).toEqual([false, true, false]);
});

test("lmdb deletes what is not in memory without waiting for page after page", async ({ skip }) => {
  if (process.platform !== "linux") skip("only Linux is asked to read ahead");
  const { directory, path } = await filled("lmdb");
  const warnings: string[] = [];
  const store = await (await loadEngine("lmdb")).open({
    directory,
    warn: (line) => warnings.push(line),
  });
  const deletions = Array.from({ length: RECORDS / 12 }, (_, i): Op => {
    return { bucket: "key", key: keyOf(1 + 12 * i), value: undefined };
  });
  try {
    // Starts the thread, and waits for the check of the pages.
    await store.commit(deletions.splice(0, 1));
    execFileSync("dd", [`if=${path}`, "iflag=nocache", "count=0", "status=none"]);
    const before = process.resourceUsage();
    await store.commit(deletions);
    const { fsRead, majorPageFault } = process.resourceUsage();
    if (fsRead === before.fsRead) skip(`files in ${tmpdir()} are always in memory`);
    expect(warnings).toEqual([]);
    expect(majorPageFault - before.majorPageFault).toBeLessThan(deletions.length / 4);
  } finally {
    await store.close();
  }
});
