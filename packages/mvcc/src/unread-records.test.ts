import { etcdserverpb, type RawKeyValue } from "@kvorum/api";
import { type Clock, varintSize } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { limits } from "./limits.js";
import { type OpenedStore, openStore } from "./testing/open-store.js";
import { putOf, rangeOf } from "./testing/requests.js";

const { RangeRequest_SortOrder: Order, RangeRequest_SortTarget: By } = etcdserverpb;

const KEYS = 300;
/** The store does not wait for a reader that is in its way. */
const clock: Clock = {
  ...nodeClock,
  every: (periodMs, callback) =>
    nodeClock.every(periodMs === limits.lentPinMs ? 1 : periodMs, callback),
};

let opened: OpenedStore;
beforeEach(async () => {
  const options = { store: { clock, valueCacheBytes: 10_000 } };
  const filled = await openStore(options);
  for (let i = 0; i < KEYS; i++) {
    const value = String(i % 10).repeat(i % 7 === 0 ? i % 3 : 50_000 + i);
    filled.store.put(putOf(`k${100 + ((i * 7) % KEYS)}`, value));
  }
  await filled.close();
  opened = await openStore({ ...options, disk: filled.disk });
  opened.store.put(putOf("k398", "not yet committed"));
});
afterEach(() => opened.close());

const requestOf = (options: Partial<etcdserverpb.RangeRequest> = {}) =>
  rangeOf({ key: "k", rangeEnd: "l" }, options);
const begin = (request = requestOf()) => opened.store.range(request, { cancelled: false });
const isSame = (left: readonly RawKeyValue[], right: readonly RawKeyValue[]): boolean =>
  left.length === right.length && Buffer.concat(left).equals(Buffer.concat(right));

test.each([
  ["all keys", {}],
  ["a page", { limit: 280 }],
  ["a past revision", { revision: 270 }],
  ["the last keys first", { sortOrder: Order.DESCEND, limit: 290 }],
  ["by revision", { sortTarget: By.MOD, sortOrder: Order.ASCEND, minModRevision: 20 }],
])("%s: the later records are read when they are taken", async (_name, options) => {
  const whole = await opened.store.range(requestOf(options));
  const reads = vi.spyOn(opened.buffered, "engineRecord");
  const { kvs, unread, more, count } = await begin(requestOf(options));
  expect(reads.mock.calls.length).toBeLessThanOrEqual(kvs.length);
  expect(Buffer.concat(kvs.slice(0, -1)).length).toBeLessThan(limits.rangeReadBytes);
  const batches = [...unread!.batches()];
  expect(batches.length).toBeGreaterThan(2);
  const later = batches.flat();
  expect(isSame([...kvs, ...later], whole.kvs)).toBe(true);
  const fieldBytes = later.map(({ length }) => 1 + varintSize(length) + length);
  expect(unread!.listBytes).toBe(fieldBytes.reduce((sum, bytes) => sum + bytes));
  expect({ more, count }).toEqual({ more: whole.more, count: whole.count });
});

test("what is in memory anyway is not put off", async () => {
  for (let i = 0; i < KEYS; i++) opened.store.put(putOf(`k${100 + i}`, "x".repeat(50_000)));
  const { kvs, unread } = await begin();
  expect([kvs.length, unread]).toEqual([KEYS, undefined]);
});

test("a compaction that takes none of its records lets a reply end", async () => {
  const { store } = opened;
  const whole = await store.range(requestOf());
  const { kvs, unread } = await begin();
  const batches = unread!.batches();
  const first = batches.next().value!;
  store.put(putOf("k100", "sent already"));
  await store.compact(store.currentRevision).done;
  expect(isSame([...kvs, ...first, ...[...batches].flat()], whole.kvs)).toBe(true);
});

test("one that takes a record of it fails it", async () => {
  const { store } = opened;
  const batches = (await begin()).unread!.batches();
  batches.next();
  store.put(putOf("k399", "new"));
  await store.compact(store.currentRevision).done;
  expect(() => [...batches]).toThrow("required revision has been compacted");
});

test("nothing is read of a store that was closed", async () => {
  const [begun, waiting] = [(await begin()).unread!.batches(), (await begin()).unread!.batches()];
  begun.next();
  await opened.store.close();
  for (const batches of [begun, waiting]) expect(() => batches.next()).toThrow("timed out");
});
