import { etcdserverpb } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { limits } from "../limits.ts";
import { type OpenedStore, openStore } from "../testing/open-store.ts";
import { recordsOf } from "../testing/records-of.ts";
import { deleteOf, plain, putOf, rangeOf } from "../testing/requests.ts";

const { RangeRequest_SortTarget: SortTarget } = etcdserverpb;

let opened: OpenedStore;
/** What ends the store's waits for streams; its other timers are real. */
let waits: (() => void)[];
const clock: Clock = {
  ...nodeClock,
  nowMs: () => 0,
  every(periodMs, callback) {
    if (periodMs === limits.revocablePinMs) waits.push(callback);
    return nodeClock.every(periodMs, callback);
  },
};
beforeEach(async () => {
  waits = [];
  opened = await openStore({ store: { clock } });
  for (let i = 0; i < 100; i++) opened.store.put(putOf(`k${100 + i}`, "x".repeat(50)));
});
afterEach(() => opened.close());

const all = { key: "k", rangeEnd: "l" };

test("chunks double while they are small and halve when they are large", () => {
  const sizes = (requestBytesMax: number): number[] =>
    [...opened.store.rangeChunks(rangeOf(all), requestBytesMax)].map(
      ({ kvs }) => recordsOf(kvs).length,
    );
  expect(sizes(1e6)).toEqual([10, 20, 40, 30]);
  // Ten keys are about 650 bytes: within a half and the double of 600.
  expect(sizes(600)).toEqual(Array.from({ length: 10 }, () => 10));
  expect(sizes(100).slice(0, 4)).toEqual([10, 5, 2, 2]);
});

test("chunks of short keys stop growing", () => {
  for (let i = 0; i < 4 * limits.rangeStreamKeysMax; i++) opened.store.put(putOf(`k${i}`, ""));
  const sizes = [...opened.store.rangeChunks(rangeOf(all), 1e6)].map(
    ({ kvs }) => recordsOf(kvs).length,
  );
  expect(Math.max(...sizes)).toBe(limits.rangeStreamKeysMax);
});

test("a chunk that was sized by small values ends early among large ones", () => {
  for (let i = 0; i < 30; i++) opened.store.put(putOf(`k${200 + i}`, "x".repeat(1024 ** 2)));
  const chunks = [...opened.store.rangeChunks(rangeOf(all), 1e6)];
  const bytes = chunks.map(({ kvs }) =>
    recordsOf(kvs).reduce((sum, { length }) => sum + length, 0),
  );
  expect(Math.max(...bytes)).toBeLessThan(limits.responseReadBytes + 1024 ** 2);
  expect(chunks.flatMap(({ kvs }) => recordsOf(kvs))).toHaveLength(130);
});

test("only the last chunk has the revision, more and the count", () => {
  const chunks = [...opened.store.rangeChunks(rangeOf(all, { limit: 30 }), 1e6)];
  expect(chunks.map(({ last }) => last)).toEqual([
    undefined,
    { revision: 101, more: true, count: 100 },
  ]);
  expect(chunks.flatMap(({ kvs }) => recordsOf(kvs)).length).toBe(30);
});

test("stays at the revision of its first chunk, whatever is written and compacted", async () => {
  const { store } = opened;
  const chunks = store.rangeChunks(rangeOf(all), 1e6);
  const first = chunks.next();
  store.deleteRange(deleteOf(all));
  store.put(putOf("k500", "new"));
  const { done } = store.compact(store.currentRevision);
  const rest = [...chunks];
  const kvs = [first.value!, ...rest].flatMap((chunk) => recordsOf(chunk.kvs));
  expect(kvs.map((kv) => plain(kv).key)).toEqual(
    Array.from({ length: 100 }, (_, i) => `k${100 + i}`),
  );
  expect(rest.at(-1)!.last).toEqual({ revision: 101, more: false, count: 100 });
  await done;
});

test("one that is given up lets compactions go on", async () => {
  const { store } = opened;
  const chunks = store.rangeChunks(rangeOf(all, { revision: 50 }), 1e6);
  chunks.next();
  const { done } = store.compact(101);
  chunks.return();
  await expect(done).resolves.toBeUndefined();
});

describe("one whose client has stopped reading", () => {
  /** Lets the time pass that the store waits for it. */
  async function outwait(ended: Promise<void>): Promise<void> {
    await vi.waitFor(() => expect(waits).toHaveLength(1));
    waits[0]!();
    await ended;
  }

  test("loses its revision to a compaction, which others keep", async () => {
    const { store } = opened;
    const older = store.rangeChunks(rangeOf(all, { revision: 50 }), 1e6);
    const newer = store.rangeChunks(rangeOf(all), 1e6);
    older.next();
    newer.next();
    await outwait(store.compact(101).done);
    expect(() => older.next()).toThrow("required revision has been compacted");
    expect([...newer].at(-1)!.last).toMatchObject({ count: 100 });
  });

  test("does not keep the store from being replaced", async () => {
    const chunks = opened.store.rangeChunks(rangeOf(all), 1e6);
    chunks.next();
    await outwait(opened.store.close());
    expect(() => chunks.next()).toThrow("request timed out");
  });

  test("behind its last chunk ends well", async () => {
    const chunks = opened.store.rangeChunks(rangeOf(all, { revision: 5 }), 1e6);
    expect(chunks.next().value!.last).toMatchObject({ count: 4 });
    await outwait(opened.store.compact(101).done);
    expect(chunks.next().done).toBe(true);
  });
});

test("counts, single keys, keys only and nothing", () => {
  const { store } = opened;
  const run = (...request: Parameters<typeof rangeOf>) => [
    ...store.rangeChunks(rangeOf(...request), 1e6),
  ];
  expect(run(all, { countOnly: true })).toEqual([
    { kvs: undefined, last: { revision: 101, more: false, count: 100 } },
  ]);
  expect(recordsOf(run({ key: "k107" })[0]!.kvs).map((kv) => plain(kv).key)).toEqual(["k107"]);
  expect(run({ key: "z", rangeEnd: "\0" })).toEqual([
    { kvs: undefined, last: { revision: 101, more: false, count: 0 } },
  ]);
  expect(run(all, { limit: -1 })).toHaveLength(1);
  expect(plain(recordsOf(run(all, { keysOnly: true })[0]!.kvs)[0]!)).toMatchObject({
    value: "",
    version: 1,
  });
});

test("a sort target without an order sorts the whole range, in one chunk", () => {
  const { store } = opened;
  const last = store.put(putOf("k105", "a"));
  const run = (limit: number) => [
    ...store.rangeChunks(rangeOf(all, { sortTarget: SortTarget.MOD, limit }), 1e6),
  ];
  const [whole, ...more] = run(0);
  expect(more).toEqual([]);
  expect(
    recordsOf(whole!.kvs)
      .map((kv) => plain(kv).key)
      .at(-1),
  ).toBe("k105");
  expect(whole!.last).toEqual({ revision: last.revision, more: false, count: 100 });
  expect(run(30)[0]!.last).toEqual({ revision: last.revision, more: true, count: 100 });
});

test("refuses orders and filters", () => {
  const { store } = opened;
  const run = (options: Parameters<typeof rangeOf>[1]) => () => [
    ...store.rangeChunks(rangeOf(all, options), 1e6),
  ];
  expect(run({ sortOrder: 2 })).toThrow("RangeStream does not support custom sort orders");
  expect(run({ sortOrder: 1, sortTarget: 1 })).toThrow("custom sort orders");
  expect(run({ minModRevision: 1 })).toThrow("RangeStream does not support revision filters");
  expect(run({ sortOrder: 1 })()).toHaveLength(4);
});
