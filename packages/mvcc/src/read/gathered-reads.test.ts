import { etcdserverpb } from "@kvorum/api";
import { afterEach, beforeEach, expect, test } from "vitest";
import { limits } from "../limits.ts";
import { revisionKeyMain } from "../record/revision-key.ts";
import { type OpenedStore, openStore, UNTIMED } from "../testing/open-store.ts";
import { deleteOf, op, plain, putOf, rangeOf, txnOf } from "../testing/requests.ts";
import type { GatheredRead } from "./gathered-reads.ts";

const KEYS = 600;
const keyOf = (i: number) => `k${String(i).padStart(3, "0")}`;

let opened: OpenedStore;
let engine: { isCold: boolean };
/** What the engine was asked for, by the numbers of the keys. */
let fetched: number[][];
let readUnfetched: number[];

beforeEach(async () => {
  const filling = await openStore();
  for (let i = 0; i < KEYS; i++) filling.store.put(putOf(keyOf(i), "value"));
  await filling.close();
  opened = await openStore({ ...UNTIMED, disk: filling.disk });
  const { backend } = opened;
  const numberOf = (key: Uint8Array) => revisionKeyMain(key) - 2;
  const get = backend.get.bind(backend);
  [fetched, readUnfetched] = [[], []];
  engine = Object.assign(backend, {
    isCold: true,
    readAhead: (keys: readonly Buffer[]) => void fetched.push(keys.map(numberOf)),
    get(...[bucket, key]: Parameters<typeof get>) {
      const isUnfetched = bucket === "key" && !fetched.flat().includes(numberOf(key));
      if (isUnfetched) readUnfetched.push(numberOf(key));
      return get(bucket, key);
    },
  });
});
afterEach(() => opened.close());

/** Reads a key as the server does; resolves with whether the read was put off. */
function read(key: string): Promise<boolean> {
  const bytes = Buffer.from(key);
  return new Promise((resolve) => {
    const respond = (wasPutOff: boolean): void => {
      opened.store.readLatest(gathered, { bytes, start: 0, end: 0 });
      resolve(wasPutOff);
    };
    const gathered: GatheredRead = {
      bytes,
      start: 0,
      end: bytes.length,
      fetched: () => respond(true),
    };
    if (!opened.store.gather(gathered)) respond(false);
  });
}

test("the reads of one turn wait for the disk together, and no others wait", async () => {
  opened.store.put(putOf(keyOf(1), "in the write buffer"));
  const keys = [keyOf(7), keyOf(1), "absent", keyOf(3)];
  expect(await Promise.all(keys.map(read))).toEqual([true, false, false, true]);
  expect(await Promise.all([keyOf(7), keyOf(8)].map(read))).toEqual([false, true]);
  expect(fetched).toEqual([[7, 3], [8]]);
  expect(readUnfetched).toEqual([]);
});

test("any number of reads is prefetched, a batch at a time", async () => {
  await Promise.all(Array.from({ length: KEYS }, (_, i) => read(keyOf(i))));
  const batch = limits.readAheadRecords;
  expect(fetched.map(({ length }) => length)).toEqual([batch, batch, KEYS - 2 * batch]);
  expect(readUnfetched).toEqual([]);
});

test("reads wait for an asynchronous prefetch, and a compaction does not wait for them", async () => {
  let finish: (() => void) | undefined;
  const readAhead = () =>
    new Promise<void>((resolve) => {
      finish = resolve;
    });
  Object.assign(engine, { readAhead });
  const reading = read(keyOf(5));
  opened.store.put(putOf(keyOf(0), "newer"));
  await opened.store.compact(opened.store.currentRevision).done;
  await expect.poll(() => finish).toBeDefined();
  expect(readUnfetched).not.toContain(5);
  finish!();
  await reading;
  expect(readUnfetched).toContain(5);
});

test("gets at a revision and in read-only transactions wait together", async () => {
  const { store } = opened;
  const revision = store.currentRevision;
  store.put(putOf(keyOf(1), "newer"));
  const old = rangeOf({ key: keyOf(1) }, { revision });
  const txn = txnOf([get(3), get(4, { countOnly: true })], { compare: [hasValue(2)] });
  await Promise.all([
    new Promise<void>((fetched) => store.gatherRange({ fetched }, old)),
    new Promise<void>((fetched) => store.gatherTxn({ fetched }, txn)),
  ]);
  await store.range(old);
  store.readTxn(txn);
  expect([fetched, readUnfetched]).toEqual([[[1, 2, 3]], []]);
  expect(store.gatherRange({ fetched: expect.fail }, rangeOf({ key: "k", rangeEnd: "l" }))).toBe(
    false,
  );
});

test("a writing transaction prefetches what it compares, then what it gets", () => {
  const success = [op.put(putOf("other", "value")), get(3), get(4)];
  opened.store.txn(txnOf(success, { compare: [hasValue(1), hasValue(2)], failure: [get(5)] }));
  expect([fetched.flat(), readUnfetched]).toEqual([[1, 2, 3, 4], []]);
});

function get(i: number, options: Parameters<typeof rangeOf>[1] = {}) {
  return op.range(rangeOf({ key: keyOf(i) }, options));
}

function hasValue(i: number): etcdserverpb.Compare {
  const targetUnion = { $case: "value", value: Buffer.from("value") } as const;
  const target = etcdserverpb.Compare_CompareTarget.VALUE;
  return etcdserverpb.Compare.create({ key: Buffer.from(keyOf(i)), target, targetUnion });
}

test("a store is closed only after its waiting reads", async () => {
  const order: string[] = [];
  const reading = read(keyOf(5)).then(() => order.push("read"));
  await opened.store.close().then(() => order.push("closed"));
  await reading;
  expect(order).toEqual(["read", "closed"]);
});

test("a range and its stream fetch the records that they read, and no others", async () => {
  await opened.store.range(rangeOf({ key: keyOf(0), rangeEnd: "l" }, { limit: 120 }));
  expect(fetched.flat()).toEqual(Array.from({ length: 120 }, (_, i) => i));
  const rest = rangeOf({ key: keyOf(100), rangeEnd: "l" }, { limit: 200 });
  for (const _ of opened.store.rangeChunks(rest, 2 ** 20));
  await opened.store.range({ ...rest, limit: 0, keysOnly: true });
  await opened.store.range({ ...rest, limit: 0, countOnly: true });
  expect(fetched.flat()).toEqual(Array.from({ length: 300 }, (_, i) => i));
  expect(readUnfetched).toEqual([]);
});

const { MOD, VALUE } = etcdserverpb.RangeRequest_SortTarget;
const { DESCEND } = etcdserverpb.RangeRequest_SortOrder;

test.each([
  ["in key order", {}, KEYS],
  ["backwards", { sortOrder: DESCEND }, KEYS],
  ["by revisions", { sortTarget: MOD, limit: 300 }, 300],
  ["by values", { sortTarget: VALUE, sortOrder: DESCEND, limit: 1 }, KEYS],
  ["with a filter", { minModRevision: 102 }, KEYS - 100],
])(
  "a range %s fetches only the records that it reads, within a transaction too",
  (_, options, count) => {
    const range = rangeOf({ key: keyOf(0), rangeEnd: "l" }, options);
    opened.store.readTxn(txnOf([op.range(range)]));
    expect(new Set(fetched.flat()).size).toBe(count);
    expect(readUnfetched).toEqual([]);
  },
);

test("a compare of many values fetches only the records that it reads", () => {
  const { key, rangeEnd } = rangeOf({ key: keyOf(0), rangeEnd: "l" });
  const targetUnion = { $case: "value", value: Buffer.from("value") } as const;
  const target = etcdserverpb.Compare_CompareTarget.VALUE;
  const compare = [etcdserverpb.Compare.create({ key, rangeEnd, target, targetUnion })];
  expect(opened.store.txn(txnOf([], { compare })).succeeded).toBe(true);
  expect([fetched.flat().length, readUnfetched]).toEqual([KEYS, []]);
});

test("a response in portions fetches each portion when it is taken", async () => {
  const reader = { cancelled: false, allowanceBytes: 200 };
  const { kvs } = await opened.store.range(rangeOf({ key: "k", rangeEnd: "l" }), reader);
  kvs.takeReady();
  fetched = [];
  const lengths = [...kvs.batches(reader)].map(({ count }) => count);
  expect([fetched.map(({ length }) => length), readUnfetched]).toEqual([lengths, []]);
});

test("nothing is fetched of a store that is in memory", async () => {
  engine.isCold = false;
  expect(await read(keyOf(500))).toBe(false);
  await opened.store.range(rangeOf({ key: keyOf(0), rangeEnd: "l" }, { limit: 2 }));
  expect(fetched).toEqual([]);
  expect(readUnfetched).toEqual([500, 0, 1]);
});

test("a deletion fetches the old values that it responds with, and only then", () => {
  opened.store.deleteRange(deleteOf({ key: keyOf(0), rangeEnd: keyOf(10) }));
  opened.store.put(putOf(keyOf(10), "in the write buffer"));
  const rest = deleteOf({ key: keyOf(0), rangeEnd: "l" }, { prevKv: true });
  const { prevKvs } = opened.store.deleteRange(rest);
  const numbers = Array.from({ length: KEYS - 10 }, (_, i) => 10 + i);
  expect(prevKvs.map((kv) => plain(kv).key)).toEqual(numbers.map(keyOf));
  expect(fetched.flat()).toEqual(numbers.slice(1));
  expect(fetched).toHaveLength(Math.ceil(KEYS / limits.readAheadRecords));
  expect(readUnfetched).toEqual([]);
});

test("keys are fetched as they were at a revision, if the engine alone has that", () => {
  opened.store.put(putOf(keyOf(5), "in the write buffer"));
  const main = opened.store.currentRevision;
  opened.store.readAhead([
    ...[keyOf(5), keyOf(6), "absent"].map((key) => ({ key, main })),
    { key: keyOf(5), main: main - 1 },
  ]);
  expect(fetched).toEqual([[6, 5]]);
});
