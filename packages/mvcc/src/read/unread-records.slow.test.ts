import { etcdserverpb, type RawKeyValue, type RawResponse } from "@kvorum/api";
import { type Clock, varintSize } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { limits } from "../limits.ts";
import { type OpenedStore, openStore } from "../testing/open-store.ts";
import { deleteOf, op, plain, putOf, rangeOf, txnOf } from "../testing/requests.ts";

const { RangeRequest_SortOrder: Order, RangeRequest_SortTarget: By } = etcdserverpb;

const KEYS = 300;
/** The store does not wait for a reader that is in its way. */
const clock: Clock = {
  ...nodeClock,
  every: (periodMs, callback) =>
    nodeClock.every(periodMs === limits.revocablePinMs ? 1 : periodMs, callback),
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
  expect(Buffer.concat(kvs.slice(0, -1)).length).toBeLessThan(limits.responseReadBytes);
  const batches = [...unread!.batches()];
  expect(batches.length).toBeGreaterThan(2);
  const later = batches.flat();
  expect(isSame([...kvs, ...later], whole.kvs)).toBe(true);
  const fieldBytes = later.map(({ length }) => 1 + varintSize(length) + length);
  expect(unread!.listBytes).toBe(fieldBytes.reduce((sum, bytes) => sum + bytes));
  expect({ more, count }).toEqual({ more: whole.more, count: whole.count });
});

test("what is in memory anyway is not put off", async () => {
  // In a range that took several turns the records would be committed meanwhile.
  const now = vi.spyOn(clock, "nowMs").mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  for (let i = 0; i < KEYS; i++) opened.store.put(putOf(`k${100 + i}`, "x".repeat(70_000)));
  const consumer = { cancelled: false, defersLarge: true };
  const { kvs, unread } = await opened.store.range(requestOf(), consumer);
  expect([kvs.length, unread]).toEqual([KEYS, undefined]);
});

test("where memory is scarce, tiny records are put off by their number", async () => {
  const txnListsBytesMax = (100 * limits.recordOverheadBytes) / limits.responseObjectsShare;
  const { store, close } = await openStore({ store: { txnListsBytesMax } });
  onTestFinished(close);
  for (let i = 0; i < 110; i++) store.put(putOf(`k${i}`, ""));
  const { kvs, unread } = await store.range(requestOf(), { cancelled: false });
  expect([kvs.length, unread?.count]).toEqual([100, 10]);
  expect((await store.range(requestOf())).kvs).toHaveLength(110);
});

test("a compaction that takes none of its records lets a response end", async () => {
  const { store } = opened;
  const whole = await store.range(requestOf());
  const { kvs, unread } = await begin();
  unread!.keep();
  const batches = unread!.batches();
  const first = batches.next().value!;
  store.put(putOf("k100", "sent already"));
  await store.compact(store.currentRevision).done;
  expect(isSame([...kvs, ...first, ...[...batches].flat()], whole.kvs)).toBe(true);
});

test("a compaction that removes a record of a response fails that response", async () => {
  const { store } = opened;
  const batches = (await begin()).unread!.batches();
  batches.next();
  store.put(putOf("k399", "new"));
  await store.compact(store.currentRevision).done;
  expect(() => [...batches]).toThrow("required revision has been compacted");
});

test("a response that is put off only for its portion outlasts compactions of all its records", async () => {
  const { store } = opened;
  const [request, reader] = [
    requestOf({ limit: 180 }),
    { cancelled: false, allowanceBytes: 1_000 },
  ];
  const whole = await store.range(request);
  const { kvs, unread } = await store.range(request, reader);
  const longer = (await store.range(requestOf(), reader)).unread!;
  expect(kvs.length).toBeLessThan(3);
  for (const list of [unread!, longer]) list.keep();
  const batches = unread!.batches(reader);
  const first = batches.next().value!;
  for (const key of ["k200", "k"]) {
    store.deleteRange(deleteOf({ key, rangeEnd: "l" }));
    await store.compact(store.currentRevision).done;
  }
  expect(isSame([...kvs, ...first, ...[...batches].flat()], whole.kvs)).toBe(true);
  expect(() => [...longer.batches()]).toThrow("compacted");
});

test("a transaction's portion counts single keys and records in memory, which it copies", async () => {
  const keys = Array.from({ length: 20 }, (_, i) => `m${i}`);
  for (const key of keys) opened.store.put(putOf(key, "x".repeat(1_000)));
  const reader = { cancelled: false, allowanceBytes: 2_000 };
  for (const ranges of [keys.map((key) => ({ key })), [{ key: "m", rangeEnd: "n" }]]) {
    const success = ranges.map((range) => op.range(rangeOf(range)));
    const lists = listsOf(await opened.store.readTxn(txnOf(success), reader));
    expect(lists.flatMap(({ read }) => read)).toHaveLength(2);
    expect(lists.flatMap(({ whole }) => whole)).toHaveLength(20);
  }
});

test("a large value that was put off outlasts its compaction", async () => {
  const { store } = opened;
  const consumer = { cancelled: false, defersLarge: true, admitsLarge: vi.fn(() => false) };
  const request = rangeOf({ key: "large" });
  store.put(putOf("large", "x".repeat(100_000)));
  const { kvs } = await store.range(request);
  const chunks = store.rangeChunks(request, 1_000, consumer);
  expect(chunks.next().value).toMatchObject({ isPutOff: true });
  const lists = [
    (await store.range(request, consumer)).unread!,
    store.put(putOf("large", "", { prevKv: true }), consumer).unread!,
  ];
  for (const list of lists) list.keep();
  await store.compact(store.currentRevision).done;
  consumer.admitsLarge.mockReturnValue(true);
  for (const list of lists) expect(isSame([...list.batches(consumer)].flat(), kvs)).toBe(true);
  expect(
    isSame(
      [...chunks].flatMap((chunk) => chunk.kvs),
      kvs,
    ),
  ).toBe(true);
});

test.each([false, true])(
  "responses for one large value share it; compacted: %s",
  async (isGone) => {
    const { store, buffered, close } = await openStore({ store: { clock, valueCacheBytes: 8e6 } });
    onTestFinished(close);
    for (let i = 100; i < 200; i++) store.put(putOf(`k${i}`, "x".repeat(100_000)));
    store.put(putOf("large", "x".repeat(100_000)));
    await buffered.flush();
    // That fills the cache with the others.
    await store.range(requestOf());
    const reads = vi.spyOn(buffered, "engineRecord");
    const ask = () =>
      store.range(rangeOf({ key: "large" }), { cancelled: false, defersLarge: true });
    const responses = await Promise.all([ask(), ask(), ask()]);
    for (const { unread } of responses) unread!.keep();
    if (isGone) await store.compact(store.put(putOf("large", "")).revision).done;
    expect(responses.flatMap(({ unread }) => [...unread!.batches()].flat())).toHaveLength(3);
    // A full cache takes a large record at its second read.
    expect(reads).toHaveBeenCalledTimes(2);
  },
);

test("nothing is read of a store that was closed", async () => {
  const [begun, waiting] = [(await begin()).unread!.batches(), (await begin()).unread!.batches()];
  begun.next();
  await opened.store.close();
  for (const batches of [begun, waiting]) expect(() => batches.next()).toThrow("timed out");
});

/** The lists of a response in their order, as they were read at once and as a whole. */
function listsOf(response: RawResponse): { read: RawKeyValue[]; whole: RawKeyValue[] }[] {
  if (response.kind === "txn") return response.responses.flatMap(listsOf);
  const one = response.kind === "put" && response.prevKv ? [response.prevKv] : [];
  const read = "kvs" in response ? response.kvs : "prevKvs" in response ? response.prevKvs : one;
  const later = [...(response.unread?.batches() ?? [])].flat();
  return [{ read: [...read], whole: [...read, ...later] }];
}

const readBytesOf = (lists: ReturnType<typeof listsOf>): number =>
  Buffer.concat(lists.flatMap(({ read }) => read)).length;

const ALL = { key: "k", rangeEnd: "l" };
const LONGEST = 51_000;

test("a range that is sorted by value holds no more of them than another", async () => {
  const valueAt = (record: RawKeyValue) => Buffer.from(plain(record).value);
  const { kvs } = await opened.store.range(requestOf());
  const expected = kvs.toSorted((left, right) => valueAt(right).compare(valueAt(left)));
  const lists = listsOf(await begin(requestOf({ sortTarget: By.VALUE, sortOrder: Order.DESCEND })));
  expect(readBytesOf(lists)).toBeLessThan(limits.responseReadBytes + 2 * LONGEST);
  expect(isSame(lists[0]!.whole, expected)).toBe(true);
});

test("a deletion reads only the first of its old values", async () => {
  const before = await opened.store.range(requestOf());
  const lists = listsOf(opened.store.deleteRange(deleteOf(ALL, { prevKv: true })));
  expect(readBytesOf(lists)).toBeLessThan(limits.responseReadBytes + LONGEST);
  expect(isSame(lists[0]!.whole, before.kvs)).toBe(true);
});

test("the operations of a transaction share one budget, and each sees those before it", async () => {
  const { kvs } = await opened.store.range(requestOf());
  const single = op.range(rangeOf({ key: "k101" }));
  const lists = listsOf(
    opened.store.txn(
      txnOf([
        op.range(requestOf()),
        op.put(putOf("k101", "new", { prevKv: true })),
        op.put(putOf("l", "first", { prevKv: true })),
        op.txn(txnOf([single, op.delete(deleteOf({ ...ALL, key: "k200" }, { prevKv: true }))])),
        op.range(rangeOf({ key: "k200" })),
      ]),
    ),
  );
  expect(readBytesOf(lists)).toBeLessThan(limits.responseReadBytes + LONGEST);
  const [all, replaced, created, written, deleted, gone] = lists.map(({ whole }) => whole);
  const areSame = [
    isSame(all!, kvs),
    isSame(replaced!, [kvs[1]!]),
    isSame(deleted!, kvs.slice(100)),
  ];
  expect(areSame).toEqual([true, true, true]);
  expect([created, written!.map(plain), gone]).toMatchObject([[], [{ value: "new" }], []]);
});

test("the single keys of a read-only transaction share one budget", () => {
  const request = rangeOf({ key: "k107" });
  const lists = listsOf(opened.store.readTxn(txnOf(Array(500).fill(op.range(request)))));
  expect(readBytesOf(lists)).toBeLessThan(limits.responseReadBytes + LONGEST);
  expect(lists.map(({ whole }) => whole.map(plain)[0]!.value.length)).toEqual(
    Array(500).fill(50_001),
  );
});

test("what a transaction has read and replaced is kept from a compaction at its revision", async () => {
  const { store } = opened;
  const [range] = store
    .txn(txnOf([op.put(putOf("a", "")), op.range(requestOf()), op.delete(deleteOf(ALL))]))
    .responses.slice(1);
  const waits = vi.spyOn(clock, "every");
  if (range?.kind === "range") range.unread!.keep();
  await store.compact(store.currentRevision).done;
  expect(waits).toHaveBeenCalledWith(limits.revocablePinMs, expect.anything());
});

test.each([{ limit: -1 }, { sortTarget: By.MOD }])(
  "a stream of %o comes in chunks",
  async (options) => {
    const { kvs, count } = await opened.store.range(requestOf(options));
    const chunks = [...opened.store.rangeChunks(requestOf(options), 1_000)];
    const longest = Math.max(...chunks.map((chunk) => Buffer.concat(chunk.kvs).length));
    expect(longest).toBeLessThan(limits.responseReadBytes + LONGEST);
    expect(
      isSame(
        chunks.flatMap((chunk) => chunk.kvs),
        kvs,
      ),
    ).toBe(true);
    expect(chunks.flatMap(({ last }) => last?.count ?? [])).toEqual([count]);
  },
);

test("the ranges of a transaction share that number", async () => {
  const txnListsBytesMax = (100 * limits.recordOverheadBytes) / limits.responseObjectsShare;
  const { store, close } = await openStore({ store: { txnListsBytesMax } });
  onTestFinished(close);
  for (let i = 0; i < 60; i++) store.put(putOf(`k${i}`, ""));
  const ranges = [op.range(requestOf()), op.range(requestOf())];
  const { responses } = store.txn(txnOf([op.put(putOf("z", "")), ...ranges]));
  expect(responses.slice(1)).toMatchObject([{ kvs: { length: 60 } }, { kvs: { length: 40 } }]);
});
