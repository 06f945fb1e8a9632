import { etcdserverpb, type RawRangeResponse } from "@kvorum/api";
import { varintSize } from "@kvorum/base";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { limits } from "../limits.ts";
import { type OpenedStore, openStore } from "../testing/open-store.ts";
import { op, putOf, rangeOf, txnOf } from "../testing/requests.ts";
import { withoutValue } from "./range-options.ts";
import { SteppedSort } from "./stepped-sort.ts";

const { RangeRequest_SortOrder: Order, RangeRequest_SortTarget: By } = etcdserverpb;

const KEYS = 20_000;
const keyOf = (i: number) => `k${10_000 + i}`.padEnd(400 + (i % 50), "-");
let opened: OpenedStore;

/** Seven keys a revision, in no order. */
beforeAll(async () => {
  opened = await openStore();
  const puts = Array.from({ length: KEYS }, (_, i) =>
    op.put(putOf(keyOf((i * 7_919) % KEYS), "v")),
  );
  for (let i = 0; i < KEYS; i += 7) opened.store.txn(txnOf(puts.slice(i, i + 7)));
});
afterAll(() => opened.close());

const requestOf = (options: Partial<etcdserverpb.RangeRequest>) =>
  rangeOf({ key: "k", rangeEnd: "l" }, options);
const whole = (options: Partial<etcdserverpb.RangeRequest>) =>
  opened.store.range(requestOf(options));
const sent = (options: Partial<etcdserverpb.RangeRequest>) =>
  opened.store.range(requestOf(options), { cancelled: false });
const inTxn = (options: Partial<etcdserverpb.RangeRequest>) =>
  opened.store.readTxn(txnOf([op.range(requestOf(options))])).responses[0] as RawRangeResponse;

test.each([
  ["all", sent, {}],
  ["a page", sent, { limit: KEYS - 1 }],
  ["the last first", sent, { sortOrder: Order.DESCEND }],
  ["by value", sent, { sortOrder: Order.ASCEND, sortTarget: By.VALUE }],
  ["in a transaction", inTxn, {}],
])("keys alone, %s: the later ones are packed", async (_name, ask, options) => {
  const wanted = await whole(options);
  const { kvs, unread, more, count } = await ask({ ...options, keysOnly: true });
  expect(kvs.length).toBeLessThan(limits.responseReadBytes / 400);
  const batches = [...unread!.batches()];
  expect(batches.length).toBeGreaterThan(1);
  const later = batches.flat();
  const bare = wanted.kvs.map(withoutValue);
  expect([...kvs, ...later].map(({ length }) => length)).toEqual(bare.map(({ length }) => length));
  expect(Buffer.concat([...kvs, ...later]).equals(Buffer.concat(bare))).toBe(true);
  const fieldBytes = later.map(({ length }) => 1 + varintSize(length) + length);
  expect(unread!.listBytes).toBe(fieldBytes.reduce((sum, bytes) => sum + bytes));
  expect([more, count, unread!.count]).toEqual([wanted.more, KEYS, later.length]);
});

test.each([
  { sortOrder: Order.DESCEND },
  { sortOrder: Order.DESCEND, sortTarget: By.MOD },
  { sortOrder: Order.ASCEND, sortTarget: By.CREATE, keysOnly: true },
  { sortOrder: Order.DESCEND, sortTarget: By.VERSION },
  { minModRevision: 100 },
])("the first few of %o are found without keeping all", async (options) => {
  const all = await whole(options);
  for (const limit of [1, 10, limits.sortRunRecords]) {
    const step = vi.spyOn(SteppedSort.prototype, "step");
    const { kvs, more, count } = await sent({ ...options, limit });
    const sorted = step.mock.contexts.map((sort) => (sort as SteppedSort).items.length);
    step.mockRestore();
    expect(Math.max(0, ...sorted)).toBeLessThanOrEqual(limit + limits.sortRunRecords);
    expect(Buffer.concat(kvs).equals(Buffer.concat(all.kvs.slice(0, limit)))).toBe(true);
    expect([more, count]).toEqual([true, KEYS]);
  }
});
