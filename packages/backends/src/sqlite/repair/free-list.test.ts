import {
  copyFileSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createPrng } from "@kvorum/base";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { noise, revisionKey } from "../../conformance/model.js";
import { type Connection, openConnection } from "../connection.js";
import type { PageFile } from "../format/page-file.js";
import { lockPageOf } from "../format/page-format.js";
import { loadSqlite } from "../library.js";
import { recordsOf, TestStore } from "../test-store.js";
import { sortedFreeList } from "./free-list.js";
import { JournalWriter } from "./journal-writer.js";
import { recoverFile } from "./recover-file.js";

const seed = Number(process.env.KVORUM_SEED ?? Math.floor(Math.random() * 2 ** 31));
console.log(`KVORUM_SEED=${seed}`);
const random = createPrng(seed);
const parent = mkdtempSync(join(tmpdir(), "kvorum-free-list-"));
afterAll(() => rmSync(parent, { recursive: true }));

const ANY_LENGTH = Number.POSITIVE_INFINITY;
const newFile = () => join(mkdtempSync(join(parent, "store-")), "data.sqlite");
const ask = (connection: Connection, what: string) => connection.pragma(what, { simple: true });

/** A store of which two thirds were freed in random order, in the journal. */
function aged(pageBytes = 512, vacuum = "INCREMENTAL") {
  const file = newFile();
  new (loadSqlite())(file)
    .exec(`PRAGMA page_size = ${pageBytes}; PRAGMA auto_vacuum = ${vacuum}; CREATE TABLE t (c)`)
    .close();
  const store = new TestStore(file);
  onTestFinished(() => store.close());
  const keys = Array.from({ length: 900 }, (_, i) => revisionKey(i, 0));
  const records = keys.map((key, i) => [key, noise(random.below(10 * pageBytes), i)] as const);
  store.put("key", records);
  store.writer.pragma("wal_checkpoint(TRUNCATE)");
  const freed = Array.from({ length: 600 }, () => keys.splice(random.below(keys.length), 1)[0]!);
  store.delete("key", freed);
  const journal = new JournalWriter(store.writer);
  return { store, journal, sort: () => journal.commit(sortedFreeList, ANY_LENGTH) };
}

/** The trunks with their leaves, as SQLite sees them. */
function listOf(connection: Connection): number[][] {
  const [bytes, pageBytes] = [connection.serialize(), ask(connection, "page_size") as number];
  const word = (page: number, i: number) => bytes.readUInt32BE((page - 1) * pageBytes + 4 * i);
  const list: number[][] = [];
  for (let trunk = word(1, 8); trunk !== 0; trunk = word(trunk, 0)) {
    list.push([trunk, ...Array.from({ length: word(trunk, 1) }, (_, i) => word(trunk, 2 + i))]);
  }
  return list;
}

test.each([512, 4_096])("a vacuum finds all it needs in the first trunk: pages of %i", (bytes) => {
  const { store, sort } = aged(bytes);
  const [records, before] = [store.select("key"), listOf(store.writer)];
  expect(sort()).toBe(true);
  const list = listOf(store.writer);
  expect(list.length).toBeGreaterThan(2);
  expect(list.flat().sort()).toEqual(before.flat().sort());
  while (list.length > 0) {
    expect(ask(store.writer, "integrity_check")).toBe("ok");
    store.writer.exec(`PRAGMA incremental_vacuum(${list.shift()!.length})`);
    expect(listOf(store.writer)).toEqual(list);
  }
  expect([store.select("key") === records, store.scan("key") === records]).toEqual([true, true]);
});

test.each([0, 1, 121, 122])("a list of %i pages stays whole", (left) => {
  const { store, sort } = aged();
  const free = ask(store.writer, "freelist_count") as number;
  store.writer.exec(`PRAGMA incremental_vacuum(${free - left})`);
  sort();
  expect(listOf(store.writer).flat()).toHaveLength(left);
  expect(ask(store.writer, "integrity_check")).toBe("ok");
});

test("readers keep what they see, though pages of it become trunks", () => {
  const { store, sort } = aged();
  const [records, view, reader] = [store.select("key"), store.view(), openConnection(store.file)];
  const before = listOf(reader.exec("BEGIN; SELECT * FROM meta"));
  store.delete("key", store.keys("key"));
  store.writer.pragma("wal_checkpoint(PASSIVE)");
  sort();
  store.writer.pragma("wal_checkpoint(PASSIVE)");
  expect(recordsOf(view, "key") === records).toBe(true);
  expect([listOf(reader), ask(reader, "integrity_check")]).toEqual([before, "ok"]);
  expect(listOf(reader.exec("COMMIT"))).toEqual(listOf(store.writer));
  view.close();
  reader.close();
});

test.each([0, 1, 536, 5_000])(
  "a crash that loses %i bytes leaves one of the lists",
  async (lost) => {
    const { store, sort } = aged();
    const before = listOf(store.writer);
    sort();
    const file = newFile();
    for (const end of ["", "-wal"]) copyFileSync(store.file + end, file + end);
    truncateSync(`${file}-wal`, statSync(`${file}-wal`).size - lost);
    await recoverFile(file);
    const again = openConnection(file);
    expect(listOf(again)).toEqual(lost === 0 ? listOf(store.writer) : before);
    expect(ask(again, "integrity_check")).toBe("ok");
    again.close();
  },
);

test("nothing is added to a long or an empty journal", () => {
  const { store, journal, sort } = aged();
  const before = listOf(store.writer);
  expect(journal.commit(sortedFreeList, 1)).toBe(false);
  store.writer.pragma("wal_checkpoint(TRUNCATE)");
  expect([sort(), listOf(store.writer)]).toEqual([false, before]);
});

test("a file without pointer maps is left alone", () => {
  expect(aged(512, "NONE").sort()).toBe(false);
});

test.each([13, 500, -1])(
  "damage at byte %i of the journal is reported; no commit is dropped",
  (at) => {
    const { store, sort } = aged();
    const frames = store.writer.pragma("wal_checkpoint(NOOP)");
    const bytes = readFileSync(`${store.file}-wal`);
    bytes.subarray(at)[0]! ^= 1;
    writeFileSync(`${store.file}-wal`, bytes);
    expect(sort).toThrow("the journal is damaged");
    expect(store.writer.pragma("wal_checkpoint(NOOP)")).toEqual(frames);
  },
);

test.each([
  ["a circle", 0, (trunk: number) => trunk],
  ["an early end", 0, () => 0],
  ["too many leaves", 4, () => 127],
  ["a pointer map", 8, () => 2],
  ["a page beyond the file", 8, () => 1e9],
])("a list with %s is reported, and nothing is written", (_, at, wrong) => {
  const { store, journal, sort } = aged();
  const page = listOf(store.writer)[1]![0]!;
  journal.commit((file) => {
    const bytes = Buffer.alloc(file.pageBytes);
    file.read(bytes, page, 1);
    bytes.writeUInt32BE(wrong(page), at);
    return [{ page, bytes }];
  }, ANY_LENGTH);
  const before = readFileSync(`${store.file}-wal`);
  expect(sort).toThrow(expect.objectContaining({ code: "CORRUPT" }));
  expect(readFileSync(`${store.file}-wal`).equals(before)).toBe(true);
});

test.each([
  { pageBytes: 4_096, fixed: 1 },
  { pageBytes: 1_024, fixed: 2 },
])("no place is kept for the lock page: pages of $pageBytes", ({ pageBytes, fixed }) => {
  const lock = lockPageOf(pageBytes);
  const words = {
    1: [0, 0, 0, 0, 0, 0, 0, 0, 9, 3, 0, 0, 0, 3],
    9: [0, 2, lock - 2, lock + fixed],
  };
  const read = (target: Buffer, page: 1 | 9) =>
    words[page].reduce((at, word) => target.writeUInt32BE(word, at), 0);
  const file = { pageBytes, usableBytes: pageBytes, pageCount: lock + fixed, read };
  const [trunk] = sortedFreeList(file as unknown as PageFile);
  const leaves = [8, 12].map((at) => trunk!.bytes.readUInt32BE(at));
  expect([trunk!.page, ...leaves]).toEqual([lock - 2, 9, lock + fixed]);
});
