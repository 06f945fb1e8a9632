import { etcdserverpb, type RawRangeResponse } from "@kvorum/api";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { limits } from "../limits.ts";
import { fieldBytes } from "../record/wire-records.ts";
import { type OpenedStore, openStore } from "../testing/open-store.ts";
import { recordsOf, recordsOfAll } from "../testing/records-of.ts";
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
])("keys alone, %s: the later ones come in batches", async (_name, ask, options) => {
  const wanted = await whole(options);
  const { kvs, more, count } = await ask({ ...options, keysOnly: true });
  expect(kvs.readyBytes).toBeLessThan(limits.responseReadBytes + 500);
  expect(kvs.readyBytes + kvs.heldBytes).toBe(kvs.listBytes);
  const batches = [...kvs.batches()];
  expect(batches.length).toBeGreaterThan(1);
  const records = recordsOfAll(batches);
  const bare = recordsOf(wanted.kvs).map(withoutValue);
  expect(records.map(({ length }) => length)).toEqual(bare.map(({ length }) => length));
  expect(Buffer.concat(records).equals(Buffer.concat(bare))).toBe(true);
  expect(kvs.listBytes).toBe(records.reduce((sum, { length }) => sum + fieldBytes(length), 0));
  expect([more, count, kvs.count]).toEqual([wanted.more, KEYS, records.length]);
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
    expect(
      Buffer.concat(recordsOf(kvs)).equals(Buffer.concat(recordsOf(all.kvs).slice(0, limit))),
    ).toBe(true);
    expect([more, count]).toEqual([true, KEYS]);
  }
});
