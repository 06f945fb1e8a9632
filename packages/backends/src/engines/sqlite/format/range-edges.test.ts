import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { afterAll, expect, test } from "vitest";
import { TestStore } from "../test-store.ts";
import { BRANCH_HEADER_BYTES, CELL_COUNT_AT, LAST_CHILD_AT } from "./page-format.ts";

/** Damage that leaves a scan with whole pages in key order, and yet with too few records. */

const directory = scratchDirectory("edges");
const store = new TestStore(join(directory, "data.sqlite"));
afterAll(() => {
  store.close();
});

const keyOf = (i: number) => revisionKey(10 * i, 0);
store.put(
  "key",
  Array.from({ length: 200 }, (_, i) => [keyOf(i), noise(i === 99 ? 9_000 : 200, i)]),
);
store.writer.pragma("wal_checkpoint(TRUNCATE)");
const whole = readFileSync(store.file);
const ROOT = "SELECT rootpage FROM sqlite_schema WHERE name = 'key_records'";
const root = store.writer.prepare(ROOT).pluck().get() as number;
const rootAt = (root - 1) * whole.readUInt16BE(16);
/** Where the root names each of its children. */
const childrenAt = Array.from({ length: whole.readUInt16BE(rootAt + CELL_COUNT_AT) }, (_, i) => {
  return rootAt + whole.readUInt16BE(rootAt + BRANCH_HEADER_BYTES + 2 * i);
});
const lastLeaf = whole.readUInt32BE(rootAt + LAST_CHILD_AT);

function replaceKey(bytes: Buffer, from: Buffer, main: number): void {
  for (let at = bytes.indexOf(from); at >= 0; at = bytes.indexOf(from, at)) {
    revisionKey(main, 0).copy(bytes, at);
  }
}

test.each<[string, (bytes: Buffer) => unknown]>([
  ["its first key lowered", (bytes) => replaceKey(bytes, keyOf(20), 199)],
  ["its last key raised", (bytes) => replaceKey(bytes, keyOf(99), 999)],
  ["a reference to a later leaf", (bytes) => bytes.writeUInt32BE(lastLeaf, childrenAt[3]!)],
  [
    "a leaf for its root",
    (bytes) => bytes.writeUInt8(lastLeaf, bytes.indexOf('CREATE TABLE "key_records"') - 1),
  ],
])("a range with %s is refused", (_, change) => {
  const range = { start: keyOf(20), end: revisionKey(995, 0) };
  writeFileSync(store.file, whole, { flag: "r+" });
  expect(store.scan("key", range)).toBe(store.select("key", range));
  const bytes = Buffer.from(whole);
  change(bytes);
  writeFileSync(store.file, bytes, { flag: "r+" });
  expect(() => store.scan("key", range)).toThrow(expect.objectContaining({ code: "CORRUPT" }));
});
