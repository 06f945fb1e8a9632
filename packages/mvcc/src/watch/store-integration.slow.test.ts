import type { etcdserverpb } from "@kvorum/api";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { unpacked } from "../events/packed-deletions.ts";
import { Lessor } from "../lease/lessor.ts";
import { FakeBufferedStore } from "../lease/testing/fake-buffered-store.ts";
import { limits } from "../limits.ts";
import { type OpenedStore, openStore } from "../testing/open-store.ts";
import { deleteOf, op, putOf, txnOf } from "../testing/requests.ts";
import type { WatchSink } from "../types.ts";
import { watchLimits } from "./limits.ts";
import { FakeOutput } from "./testing/fake-output.ts";
import { createRequest, testHeader } from "./testing/requests.ts";
import { WatchHub } from "./watch-hub.ts";
import type { WatchStream } from "./watch-stream.ts";

/** The hub and the lessor on the real store, over the memory engine. */
let opened: OpenedStore;
let hub: WatchHub | undefined;
let lessor: Lessor;
let output: FakeOutput;
let stream: WatchStream;

beforeEach(async () => {
  lessor = new Lessor({ store: new FakeBufferedStore(), clock: nodeClock, minTtlSeconds: 2 });
  const watchSink: WatchSink = {
    get isWatched() {
      return hub?.isWatched ?? false;
    },
    get createdWatchers() {
      return hub?.createdWatchers ?? 0;
    },
    wants: (key) => hub?.wants(key) ?? false,
    passed: (main) => hub?.passed(main),
    prepare: (events, stepEvents) => hub!.prepare(events, stepEvents),
    notify: (events) => hub?.notify(events),
    reset: () => hub?.reset(),
  };
  opened = await openStore({ store: { watchSink, leases: lessor } });
  hub = new WatchHub({ source: opened.store, clock: nodeClock, header: testHeader });
  output = new FakeOutput();
  stream = hub.openStream({ output, fragmentBytes: 2 ** 20, progressIntervalMs: 600_000 });
});

afterEach(async () => {
  hub?.close();
  hub = undefined;
  await opened.close();
});

/** "id@header: key=value<previous, -key" of each response, once `count` have come. */
async function responses(count: number): Promise<string[]> {
  await vi.waitUntil(() => output.responses.length >= count, { interval: 2 });
  // One that is too many gets the time to come.
  await new Promise((done) => setTimeout(done, 10));
  return output.take().map(print);
}

function print(response: etcdserverpb.WatchResponse): string {
  const events = response.events.map(({ type, kv, prevKv }) => {
    const key = Buffer.from(kv!.key).toString();
    const previous = prevKv === undefined ? "" : `<${Buffer.from(prevKv.value)}`;
    return `${type === 1 ? `-${key}` : `${key}=${Buffer.from(kv!.value)}`}${previous}`;
  });
  const flag = response.created ? "created" : response.canceled ? "canceled" : events.join(", ");
  return `${response.watchId}@${response.header!.revision}: ${flag}`;
}

it("tells of puts, transactions, deletes and revoked leases, live and as past events", async () => {
  const { store } = opened;
  const watch = { rangeEnd: "z", prevKv: true };
  stream.create(createRequest("a", watch));
  store.put(putOf("a", "1"));
  store.txn(txnOf([op.put(putOf("a", "2")), op.put(putOf("b", "1"))]));
  store.deleteRange(deleteOf({ key: "a", rangeEnd: "b" }));
  lessor.grant(7n, 60);
  store.put(putOf("d", "leased", { lease: 7n }));
  store.put(putOf("c", "leased", { lease: 7n }));
  lessor.revoke(7n, (keys) => store.deleteKeys(keys));
  const events = [
    [2, "a=1"],
    [3, "a=2<1, b=1"],
    [4, "-a<2"],
    [5, "d=leased"],
    [6, "c=leased"],
    [7, "-c<leased, -d<leased"],
  ] as const;
  const live = events.map(([revision, text]) => `0@${revision}: ${text}`);
  expect(await responses(7)).toEqual(["0@1: created", ...live]);
  expect([...lessor.iterateKeys(7n)]).toEqual([]);

  await opened.buffered.flush();
  stream.create(createRequest("a", { ...watch, startRevision: 3 }));
  const past = events.slice(1).map(([, text]) => text);
  expect(await responses(2)).toEqual(["1@7: created", `1@7: ${past.join(", ")}`]);
});

it("lets a watcher that starts below the compacted revision go", async () => {
  const { store } = opened;
  for (const value of ["1", "2", "3", "4"]) store.put(putOf("a", value));
  await store.compact(4).done;
  stream.create(createRequest("a", { startRevision: 3 }));
  expect(await responses(2)).toEqual(["0@5: created", "0@0: canceled"]);
  stream.create(createRequest("a", { startRevision: 4, prevKv: true }));
  expect(await responses(2)).toEqual(["1@5: created", "1@5: a=3, a=4<3"]);
});

it("gives thousands of revisions to a watcher while writing goes on", async () => {
  const { store } = opened;
  const total = 20_000;
  let written = 0;
  const write = (count: number) => {
    for (let i = 0; i < count; i++) store.put(putOf(`k${written++ % 50}`, `${written}`));
  };
  write(10_000);
  await opened.buffered.flush();
  stream.create(createRequest("k", { rangeEnd: "l", startRevision: 2 }));
  while (written < total) {
    write(100);
    await new Promise((done) => setImmediate(done));
  }
  const revisions: number[] = [];
  const hasAll = () => {
    for (const { events } of output.take()) {
      for (const { kv } of events) revisions.push(kv!.modRevision);
    }
    return revisions.length >= total;
  };
  await vi.waitUntil(hasAll, { interval: 5 });
  expect(revisions).toEqual(Array.from({ length: total }, (_, i) => i + 2));
  expect(hub!.counters.slowWatchers).toBe(0);
});

describe("a deletion of very many keys", () => {
  /** Puts them, and "x1" to "x3" behind them. @returns the revision of the deletion */
  function fill(): number {
    const { store } = opened;
    for (let i = 0; i < limits.wholeRevisionEventsMax; i++) store.put(putOf(`k${i}`, ""));
    for (const key of ["x1", "x2", "x3"]) store.put(putOf(key, "v"));
    return store.currentRevision + 1;
  }
  const deleteAll = () => opened.store.deleteRange(deleteOf({ key: "k", rangeEnd: "y" }));

  it("makes the later events only for a watcher; one that comes later finds the others", async () => {
    const main = fill();
    stream.create(createRequest("x1", { prevKv: true }));
    const notify = vi.spyOn(hub!, "notify");
    deleteAll();
    const told = [...unpacked(notify.mock.calls[0]![0].events)];
    expect(told.length).toBe(limits.wholeRevisionEventsMax + 1);
    expect((await responses(2)).at(-1)).toBe(`0@${main}: -x1<v`);
    stream.create(createRequest("x2", { rangeEnd: "y", startRevision: main }));
    expect((await responses(2)).at(-1)).toBe(`1@${main}: -x2, -x3`);
  });

  it.each([false, true])(
    "is packed, and reaches each watcher whole; later: %s",
    async (isLater) => {
      const keys = Array.from({ length: 13_000 }, (_, i) => `k${10_000 + i}`);
      for (const key of keys) opened.store.put(putOf(key, key));
      const main = opened.store.currentRevision + 1;
      const ranges = [
        { key: "k", rangeEnd: "l", prevKv: true },
        { key: "k", rangeEnd: "l", prevKv: false },
        { key: "k12345", rangeEnd: "k14321", prevKv: true },
        ...["k10000", "k15000", "k22999"].map((key) => ({
          key,
          rangeEnd: `${key}0`,
          prevKv: true,
        })),
      ];
      const watch = () => {
        for (const { key, ...options } of ranges) {
          stream.create(createRequest(key, { ...options, startRevision: main }));
        }
      };
      if (!isLater) watch();
      const halves = [
        deleteOf({ key: "k", rangeEnd: "k21" }),
        deleteOf({ key: "k21", rangeEnd: "l" }),
      ];
      const ops = [op.delete(halves[0]!), op.put(putOf("k-new", "")), op.delete(halves[1]!)];
      const write = opened.store.beginTxn(txnOf(ops), {});
      while (!write.runSlice());
      write.end();
      if (isLater) watch();
      const { revisions } = await opened.store.pastEvents(main, 1);
      expect(revisions[0]!.events.length).toBeLessThan(keys.length / 8);
      const changes = keys.map((key) => [key, key]).toSpliced(11_000, 0, ["k-new", ""]);
      const text = (bytes: Uint8Array = Buffer.of()) => Buffer.from(bytes).toString();
      const sent = () => output.responses.filter(({ events }) => events.length > 0);
      await vi.waitUntil(() => sent().length === ranges.length);
      for (const { watchId, events } of sent()) {
        const { key: start, rangeEnd, prevKv } = ranges[Number(watchId)]!;
        const expected = changes.filter(([key]) => key! >= start && key! < rangeEnd);
        expect(
          events.map((event) => `${text(event.kv!.key)}<${text(event.prevKv?.value)}`),
        ).toEqual(expected.map(([key, old]) => `${key}<${prevKv ? old : ""}`));
      }
    },
  );

  it("reaches a watcher that waits for its revision", async () => {
    const main = fill();
    stream.create(createRequest("x3", { startRevision: main }));
    deleteAll();
    expect((await responses(2)).at(-1)).toBe(`0@${main}: -x3`);
  });
});

describe("watchers that resume one after the other", () => {
  /** The key "a" is put first and last, with many other revisions between. */
  function write(between: number): void {
    opened.store.put(putOf("a", "first"));
    for (let i = 0; i < between; i++) opened.store.put(putOf("other", "v"));
    opened.store.put(putOf("a", "last"));
  }

  async function resume(key: string, { events }: { events: number }): Promise<void> {
    stream.create(createRequest(key, { startRevision: 2 }));
    const received = () => output.responses.flatMap((response) => response.events).length;
    await expect.poll(received).toBe(events);
    await expect.poll(() => hub!.counters.slowWatchers).toBe(0);
    // The catch-up drops its reads one turn after the last response.
    await new Promise((resolve) => setImmediate(resolve));
    output.take();
  }

  it("share a read of past events", async () => {
    write(100);
    vi.spyOn(opened.store, "pastEventsOf").mockReturnValue(undefined);
    // On a slow machine the read would be dropped as idle.
    const after = vi.spyOn(nodeClock, "after").mockReturnValue({ clear() {} } as never);
    onTestFinished(() => after.mockRestore());
    const reads = vi.spyOn(opened.store, "pastEvents");
    await resume("a", { events: 2 });
    await resume("other", { events: 100 });
    expect(reads).toHaveBeenCalledTimes(1);
  });

  it("leave only the last reads behind", async () => {
    const reads = watchLimits.slicesMax + 2;
    write((reads - 0.5) * watchLimits.revisionsPerBatchMax);
    vi.spyOn(opened.store, "pastEventsOf").mockReturnValue(undefined);
    const spy = vi.spyOn(opened.store, "pastEvents");
    await resume("a", { events: 2 });
    expect(spy).toHaveBeenCalledTimes(reads);
    await resume("a", { events: 2 });
    expect(spy.mock.calls.length).toBeGreaterThanOrEqual(reads + 2);
  });

  it("use the index once they are past the compacted revision", async () => {
    write(5 * watchLimits.revisionsPerBatchMax);
    await opened.store.compact(2);
    const reads = vi.spyOn(opened.store, "pastEvents");
    await resume("a", { events: 2 });
    expect(reads).toHaveBeenCalledTimes(1);
  });
});
