import { etcdserverpb, type RawKeyValue, type RawResponse } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { limits } from "../limits.ts";
import { fieldBytes } from "../record/wire-records.ts";
import { type OpenedStore, openStore } from "../testing/open-store.ts";
import { listed, recordsOf, recordsOfAll } from "../testing/records-of.ts";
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
  const options = {
    store: { clock, valueCacheBytes: 10_000 },
    buffer: { bufferedBytesPressure: 1e6 },
  };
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
  const whole = listed(await opened.store.range(requestOf(options)));
  const reads = vi.spyOn(opened.buffered, "engineRecord");
  const { kvs, more, count } = await begin(requestOf(options));
  expect(kvs.readyBytes).toBeLessThan(limits.responseReadBytes + LONGEST);
  const first = recordsOf(kvs.takeReady());
  expect(reads.mock.calls.length).toBeLessThanOrEqual(first.length);
  const batches = Array.from(kvs.batches(), recordsOf);
  expect(batches.length).toBeGreaterThan(2);
  expect(isSame([...first, ...batches.flat()], whole.kvs)).toBe(true);
  expect(kvs.listBytes).toBe(whole.kvs.reduce((sum, { length }) => sum + fieldBytes(length), 0));
  expect({ more, count }).toEqual({ more: whole.more, count: whole.count });
});

test("responses that the caches could hold outlast compactions of all their records", async () => {
  const { store, close } = await openStore({ store: { clock } });
  onTestFinished(close);
  for (let i = 0; i < KEYS; i++) store.put(putOf(`k${100 + i}`, `${i}`.padEnd(70_000)));
  const whole = recordsOf((await store.range(requestOf())).kvs);
  const consumer = { cancelled: false, defersLarge: true };
  const responses = [];
  for (let i = 0; i < 10; i++) responses.push(await store.range(requestOf(), consumer));
  for (const { kvs } of responses) kvs.keep();
  await store.compact(store.deleteRange(deleteOf(ALL)).revision).done;
  for (const { kvs } of responses) expect(isSame(recordsOf(kvs), whole)).toBe(true);
});

test("a compaction that takes none of its records lets a response end", async () => {
  const { store } = opened;
  const whole = recordsOf((await store.range(requestOf())).kvs);
  const { kvs } = await begin();
  kvs.keep();
  const batches = kvs.batches();
  const first = recordsOfAll([batches.next().value!, batches.next().value!]);
  store.put(putOf("k100", "sent already"));
  await store.compact(store.currentRevision).done;
  expect(isSame([...first, ...recordsOfAll(batches)], whole)).toBe(true);
});

test("a compaction that removes a record of a response fails that response", async () => {
  const { store } = opened;
  const batches = (await begin()).kvs.batches();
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
  const whole = listed(await store.range(request));
  const { kvs } = await store.range(request, reader);
  const longer = (await store.range(requestOf(), reader)).kvs;
  expect(kvs.readyBytes).toBeLessThan(LONGEST);
  for (const list of [longer, kvs]) list.keep();
  const batches = kvs.batches(reader);
  const first = recordsOfAll([batches.next().value!, batches.next().value!]);
  for (const key of ["k200", "k"]) {
    store.deleteRange(deleteOf({ key, rangeEnd: "l" }));
    await store.compact(store.currentRevision).done;
  }
  expect(isSame([...first, ...recordsOfAll(batches)], whole.kvs)).toBe(true);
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
  const { kvs } = listed(await store.range(request));
  const chunks = store.rangeChunks(request, 1_000, consumer);
  expect(chunks.next().value).toMatchObject({ isPutOff: true });
  const lists = [
    (await store.range(request, consumer)).kvs,
    store.put(putOf("large", "", { prevKv: true }), consumer).unread!,
  ];
  for (const list of lists) list.keep();
  await store.compact(store.currentRevision).done;
  consumer.admitsLarge.mockReturnValue(true);
  for (const list of lists) expect(isSame(recordsOfAll(list.batches(consumer)), kvs)).toBe(true);
  expect(
    isSame(
      [...chunks].flatMap((chunk) => recordsOf(chunk.kvs)),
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
    for (const { kvs } of responses) kvs.keep();
    if (isGone) await store.compact(store.put(putOf("large", "")).revision).done;
    expect(responses.flatMap(({ kvs }) => recordsOf(kvs))).toHaveLength(3);
    // A full cache takes a record at its second read.
    expect(reads).toHaveBeenCalledTimes(isGone ? 1 : 2);
  },
);

test("nothing is read of a store that was closed", async () => {
  const [begun, waiting] = [(await begin()).kvs.batches(), (await begin()).kvs.batches()];
  for (const batches of [begun, begun, waiting]) batches.next();
  await opened.store.close();
  for (const batches of [begun, waiting]) expect(() => batches.next()).toThrow("timed out");
});

/** The lists of a response in their order, as they were read at once and as a whole. */
function listsOf(response: RawResponse): { read: RawKeyValue[]; whole: RawKeyValue[] }[] {
  if (response.kind === "txn") return response.responses.flatMap(listsOf);
  if (response.kind === "range") {
    const { kvs } = response;
    const read = kvs.readyBytes > 0 ? recordsOf(kvs.takeReady()) : [];
    return [{ read, whole: [...read, ...recordsOf(kvs)] }];
  }
  const one = response.kind === "put" && response.prevKv ? [response.prevKv] : [];
  const read = "prevKvs" in response ? response.prevKvs : one;
  const later = recordsOf(response.unread);
  return [{ read: [...read], whole: [...read, ...later] }];
}

const readBytesOf = (lists: ReturnType<typeof listsOf>): number =>
  Buffer.concat(lists.flatMap(({ read }) => read)).length;

const ALL = { key: "k", rangeEnd: "l" };
const LONGEST = 51_000;

test("a range that is sorted by value holds no more of them than another", async () => {
  const valueAt = (record: RawKeyValue) => Buffer.from(plain(record).value);
  const { kvs } = listed(await opened.store.range(requestOf()));
  const expected = kvs.toSorted((left, right) => valueAt(right).compare(valueAt(left)));
  const lists = listsOf(await begin(requestOf({ sortTarget: By.VALUE, sortOrder: Order.DESCEND })));
  expect(readBytesOf(lists)).toBeLessThan(limits.responseReadBytes + 2 * LONGEST);
  expect(isSame(lists[0]!.whole, expected)).toBe(true);
});

test("a deletion reads only the first of its old values", async () => {
  const before = listed(await opened.store.range(requestOf()));
  const lists = listsOf(opened.store.deleteRange(deleteOf(ALL, { prevKv: true })));
  expect(readBytesOf(lists)).toBeLessThan(limits.responseReadBytes + LONGEST);
  expect(isSame(lists[0]!.whole, before.kvs)).toBe(true);
});

test("the operations of a transaction share one budget, and each sees those before it", async () => {
  const { kvs } = listed(await opened.store.range(requestOf()));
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
  if (range?.kind === "range") range.kvs.keep();
  await store.compact(store.currentRevision).done;
  expect(waits).toHaveBeenCalledWith(limits.revocablePinMs, expect.anything());
});

test.each([{ limit: -1 }, { sortTarget: By.MOD }])(
  "a stream of %o comes in chunks",
  async (options) => {
    const { kvs, count } = listed(await opened.store.range(requestOf(options)));
    const chunks = [...opened.store.rangeChunks(requestOf(options), 1_000)];
    const longest = Math.max(...chunks.map((chunk) => chunk.kvs?.length ?? 0));
    expect(longest).toBeLessThan(limits.responseReadBytes + LONGEST);
    expect(
      isSame(
        chunks.flatMap((chunk) => recordsOf(chunk.kvs)),
        kvs,
      ),
    ).toBe(true);
    expect(chunks.flatMap(({ last }) => last?.count ?? [])).toEqual([count]);
  },
);

test("a compaction that waits for a walk leaves time to keep its response", async () => {
  const { store } = opened;
  for (let i = 0; i < 9_000; i++) store.put(putOf(`m${i}`, ""));
  await opened.buffered.flush();
  const all = { key: "m", rangeEnd: "n" };
  const walk = store.range(rangeOf(all), { cancelled: false, allowanceBytes: 100 });
  const { done } = store.compact(store.deleteRange(deleteOf(all)).revision);
  expect(walk).toBeInstanceOf(Promise);
  const { kvs } = await walk;
  kvs.keep();
  await done;
  expect(recordsOf(kvs)).toHaveLength(9_000);
});
