import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type OpenedStore, openStore, UNTIMED } from "../testing/open-store.ts";
import { op, putOf, rangeOf, txnOf } from "../testing/requests.ts";
import { LargeReads } from "./large-reads.ts";

const KEYS = 20_000;
const ALL = { key: "k", rangeEnd: "l" };
const SORTED = rangeOf(ALL, { sortTarget: etcdserverpb.RangeRequest_SortTarget.MOD });
let opened: OpenedStore;

beforeAll(async () => {
  opened = await openStore({ store: { ...UNTIMED.store, txnListsBytesMax: 100_000 } });
  opened.store.txn(txnOf(Array.from({ length: KEYS }, (_, i) => op.put(putOf(`k${i}`, "v")))));
});
afterAll(() => opened.close());

test("large reads go on one at a time, and hold up no small one", async () => {
  const { store } = opened;
  const first = store.rangeChunks(SORTED, 2 ** 20);
  first.next();
  first.next();
  const ended: string[] = [];
  const note = async (name: string, read: unknown) => {
    await read;
    ended.push(name);
  };
  const leaving = { cancelled: false };
  const reads = [
    note("gone", store.range(SORTED, leaving)),
    note("range", store.range(SORTED, { cancelled: false })),
    note("txn", store.readTxn(txnOf([op.range(SORTED)]), { cancelled: false })),
  ];
  expect(await store.range(rangeOf(ALL, { countOnly: true }))).toMatchObject({ count: KEYS });
  for (let turn = 0; turn < 1_000; turn++) await new Promise(setImmediate);
  expect(ended).toEqual([]);
  leaving.cancelled = true;
  first.return();
  await Promise.all(reads);
  expect(ended).toEqual(["gone", "range", "txn"]);
});

test("a read that has become small again frees its slot", () => {
  const reads = new LargeReads(10, new SimulatedClock());
  const both = [{ heldBytes: 11 }, { heldBytes: 11 }];
  expect(both.map((read) => reads.admits(read))).toEqual([true, false]);
  both[0]!.heldBytes = 0;
  expect(both.map((read) => reads.admits(read))).toEqual([true, true]);
});
