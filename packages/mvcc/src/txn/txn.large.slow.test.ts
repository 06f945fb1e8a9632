import { etcdserverpb, type RawRangeResponse, type RawTxnResponse } from "@kvorum/api";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { RecordReader } from "../cache/record-reader.ts";
import { limits } from "../limits.ts";
import { type OpenedStore, openStore, UNTIMED } from "../testing/open-store.ts";
import { recordsOf } from "../testing/records-of.ts";
import { deleteOf, op, plain, putOf, rangeOf, txnOf } from "../testing/requests.ts";
import { TxnLists } from "./txn-lists.ts";

const { Compare_CompareResult: Result, Compare_CompareTarget: Target } = etcdserverpb;

const KEYS = 12_000;
const ALL = { key: "k", rangeEnd: "l" };
const VALUE = "v".repeat(1_000);
const keyOf = (i: number) => `k${10_000 + i}`;
const LAST = keyOf(KEYS - 1);
const WAITING = { cancelled: false };

let opened: OpenedStore;

/** All keys are of revision 2. */
beforeEach(async () => {
  // Room for three lists of all keys, which count thrice for their part on the heap.
  const txnListsBytesMax = 12 * KEYS * limits.unreadRecordBytes;
  opened = await openStore({ store: { ...UNTIMED.store, txnListsBytesMax } });
  opened.store.txn(txnOf(Array.from({ length: KEYS }, (_, i) => op.put(putOf(keyOf(i), VALUE)))));
});
afterEach(async () => {
  vi.restoreAllMocks();
  await opened.close();
});

function hasValue(keys: { key: string; rangeEnd?: string }, value = VALUE): etcdserverpb.Compare {
  const { key, rangeEnd } = rangeOf(keys);
  const targetUnion = { $case: "value", value: Buffer.from(value) } as const;
  return { key, rangeEnd, result: Result.EQUAL, target: Target.VALUE, targetUnion };
}

const rangesOf = ({ responses }: RawTxnResponse) => responses as RawRangeResponse[];

describe("a transaction that only reads", () => {
  test("responds at once when it is short", () => {
    const request = txnOf(Array(128).fill(op.range(rangeOf({ key: LAST }))), {
      compare: Array(128).fill(hasValue({ key: LAST })),
    });
    expect(opened.store.readTxn(request, WAITING)).toMatchObject({ responses: { length: 128 } });
  });

  test.each([
    ["compares", { compare: [hasValue(ALL), hasValue({ key: LAST })] }, []],
    ["ranges", {}, [op.range(rangeOf(ALL, { keysOnly: true }))]],
  ])(
    "lets others write and compact during long %s, and sees none of it",
    async (_, tests, first) => {
      const { store } = opened;
      store.put(putOf(keyOf(0), VALUE));
      const old = rangeOf({ key: keyOf(0) }, { revision: 2 });
      const ranges = [rangeOf({ key: LAST }), old, rangeOf(ALL, { countOnly: true })].map(op.range);
      const clock = UNTIMED.store!.clock!;
      const waits = vi.spyOn(clock, "every");
      const soon = vi.spyOn(clock, "soon").mockImplementationOnce(() => {});
      const pending = store.readTxn(txnOf([...first, ...ranges], tests), WAITING);
      expect(pending).toBeInstanceOf(Promise);
      store.put(putOf(LAST, "other"));
      store.deleteRange(deleteOf({ key: keyOf(KEYS - 10), rangeEnd: "l" }));
      const { done } = store.compact(3);
      await expect.poll(() => waits).toHaveBeenCalledWith(limits.revocablePinMs, expect.anything());
      soon.mock.calls[0]![0]();
      const response = await pending;
      const [last, ofOld, all] = rangesOf(response).slice(-3);
      expect(response).toMatchObject({ succeeded: true, revision: 3 });
      expect([...recordsOf(last!.kvs), ...recordsOf(ofOld!.kvs)].map(plain)).toMatchObject([
        { value: VALUE, mod: 2 },
        { value: VALUE, mod: 2 },
      ]);
      expect(all).toMatchObject({ count: KEYS, revision: 3 });
      await done;
    },
  );

  test("finds the last key that fails a compare, and refuses what the other branch can't read", async () => {
    const { store } = opened;
    store.put(putOf(LAST, "other"));
    const compare = [hasValue(ALL)];
    const future = [op.range(rangeOf(ALL, { revision: 4 }))];
    expect(await store.readTxn(txnOf(future, { compare }), WAITING)).toMatchObject({
      succeeded: false,
    });
    const refused = store.readTxn(txnOf([], { compare, failure: future }), WAITING);
    store.put(putOf("a", "makes revision 4"));
    await expect(refused).rejects.toThrow("future revision");
  });

  test("ends when its client is gone", async () => {
    const read = vi.spyOn(RecordReader.prototype, "find");
    const compare = Array(20).fill(hasValue(ALL));
    await opened.store.readTxn(txnOf([], { compare }), { cancelled: true });
    expect(read.mock.calls.length).toBeLessThan(KEYS);
  });

  test("is not counted if it is given up, nor is a range: they may be made again", async () => {
    const { store } = opened;
    const before = { ...store.counters };
    const request = txnOf([op.range(rangeOf({ key: LAST })), op.range(rangeOf(ALL))]);
    for (const reader of [{ cancelled: true }, WAITING]) {
      await store.readTxn(request, reader);
      await store.range(rangeOf(ALL), reader);
    }
    expect(store.counters).toMatchObject({ ranges: before.ranges + 3, txns: before.txns + 1 });
  });
});

describe("the lists of one transaction", () => {
  const lists = (count: number) => Array(count).fill(op.range(rangeOf(ALL)));

  test("are whole up to their bound, and so are single keys and counts behind it", () => {
    const behind = [rangeOf({ key: LAST }), rangeOf(ALL, { countOnly: true })].map(op.range);
    const response = opened.store.readTxn(txnOf([...lists(4), ...behind]));
    expect(response.isCut).toBeUndefined();
    expect(rangesOf(response).map(({ count }) => count)).toEqual([KEYS, KEYS, KEYS, KEYS, 1, KEYS]);
  });

  test("end above it", () => {
    expect(opened.store.readTxn(txnOf(lists(100)))).toMatchObject({
      isCut: true,
      responses: { length: 4 },
    });
  });

  test("end in a nested one too, and its writes stand", () => {
    const { store } = opened;
    const nested = op.txn(txnOf([...lists(50), op.put(putOf("a", "1"))]));
    const response = store.txn(txnOf([nested, ...lists(50), op.put(putOf("b", "2"))]));
    expect(response).toMatchObject({ isCut: true, revision: 3 });
    expect(store.stat()).toMatchObject({ ranges: 4, keys: KEYS + 2 });
  });

  test("end where no response can be that long, with any memory", () => {
    const bound = new TxnLists(Number.POSITIVE_INFINITY);
    const add = (listBytes: number) =>
      bound.add({ kvs: { listBytes, readyBytes: 0, heldBytes: 0 } } as RawRangeResponse);
    add(limits.responseBytesMax);
    expect(bound.admit(rangeOf(ALL))).toBe(true);
    add(1);
    expect(bound.admit(rangeOf(ALL))).toBe(false);
  });
});

test("a write that nobody waits for reads no range and no old value", () => {
  const { store } = opened;
  const reads = (["find", "fetch"] as const).map((name) => vi.spyOn(RecordReader.prototype, name));
  const nested = op.txn(
    txnOf([op.range(rangeOf(ALL)), op.put(putOf(keyOf(1), "", { prevKv: true }))]),
  );
  store.txn(txnOf([op.range(rangeOf({ key: LAST })), nested]), false);
  store.put(putOf(LAST, "", { prevKv: true }), false);
  store.deleteRange(deleteOf(ALL, { prevKv: true }), false);
  expect(reads.map((read) => read.mock.calls.length)).toEqual([0, 0]);
  expect(store.stat()).toMatchObject({ currentRevision: 5, keys: 0, ranges: 0 });
});

test("a stream that is sorted as a whole gives others turns before its first record", () => {
  const sortTarget = etcdserverpb.RangeRequest_SortTarget.MOD;
  const chunks = [...opened.store.rangeChunks(rangeOf(ALL, { sortTarget, keysOnly: true }), 1_000)];
  expect(chunks[0]).toEqual({ kvs: undefined, last: undefined });
  expect(chunks.flatMap(({ kvs }) => recordsOf(kvs)).length).toBe(KEYS);
});
