import { nodeClock } from "@kvorum/base/node";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { RecordReader } from "../cache/record-reader.ts";
import { type OpenedStore, openStore } from "../testing/open-store.ts";
import { recordsOf } from "../testing/records-of.ts";
import { plain, putOf, rangeOf } from "../testing/requests.ts";

const KEYS = Array.from({ length: 500 }, (_, i) => `k${1_000 + i}`);
const ALL = rangeOf({ key: "k", rangeEnd: "l" });
let opened: OpenedStore;
let reads: () => number;

/** Each record takes a millisecond. */
beforeEach(async () => {
  opened = await openStore();
  for (const key of KEYS) opened.store.put(putOf(key, "v"));
  const read = vi.spyOn(RecordReader.prototype, "find");
  reads = () => read.mock.calls.length;
  vi.spyOn(nodeClock, "nowMs").mockImplementation(reads);
});

afterEach(async () => {
  vi.restoreAllMocks();
  await opened.close();
});

test("a page of a list yields to other work while it waits for the disk", async () => {
  const pending = opened.store.range(ALL);
  expect(reads()).toBe(50);
  expect(recordsOf((await pending).kvs).map((kv) => plain(kv).key)).toEqual(KEYS);
});

test("the chunks of a stream stay short", () => {
  const chunks = [...opened.store.rangeChunks(ALL, 1_500_000)];
  expect(Math.max(...chunks.map(({ kvs }) => recordsOf(kvs).length))).toBe(50);
  expect(chunks.flatMap(({ kvs }) => recordsOf(kvs).map((kv) => plain(kv).key))).toEqual(KEYS);
  expect(chunks.at(-1)!.last).toMatchObject({ count: 500, more: false });
});
