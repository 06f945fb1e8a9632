import { type Clock, utf8 } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { beforeEach, describe, expect, test } from "vitest";
import { limits } from "../limits.ts";
import { encodeRevisionKey } from "../record/revision-key.ts";
import { ManualBackend, turns } from "../testing/manual-backend.ts";
import { BufferedBackend } from "./buffered-backend.ts";
import type { BufferedBackendOptions } from "./buffered-backend-options.ts";

let manual: ManualBackend;
let timers: { delayMs: number; callback: () => void }[];
let faults: unknown[];
beforeEach(async () => {
  manual = await ManualBackend.open();
  timers = [];
  faults = [];
});

/** Timers run by hand; turns are real. */
const clock: Clock = {
  ...nodeClock,
  soon: (callback) => nodeClock.soon(callback),
  nowMs: () => 5,
  after(delayMs, callback) {
    const timer = { delayMs, callback };
    timers.push(timer);
    return {
      clear() {
        timers = timers.filter((other) => other !== timer);
      },
    };
  },
};

function open(options: Partial<BufferedBackendOptions> = {}): BufferedBackend {
  const { backend } = manual;
  return new BufferedBackend({ backend, clock, onFault: (e) => faults.push(e), ...options });
}

const put = (store: BufferedBackend, key: string, value: string): void =>
  store.put("meta", utf8(key), utf8(value));
const get = (store: BufferedBackend, key: string): string | undefined => {
  const value = store.get("meta", utf8(key));
  return value && Buffer.from(value).toString();
};

test("what the timer has committed for a closing store is not committed again", async () => {
  const held: (() => void)[] = [];
  const store = open({
    clock: { ...clock, soon: (callback) => void held.push(callback) },
    beforeCommit: (change) => change("meta", utf8("index"), utf8("1")),
  });
  put(store, "a", "1");
  const closed = store.close();
  timers[0]!.callback();
  await manual.settle();
  await closed;
  for (const callback of held) callback();
  expect(manual.commits).toHaveLength(1);
  expect(faults).toEqual([]);
});

describe("reads", () => {
  test("go through active, flushing and engine, and see deletions", async () => {
    const store = open();
    put(store, "a", "1");
    put(store, "b", "1");
    const flushed = store.flush();
    await turns();
    expect(manual.inFlight).toBe(1);
    put(store, "a", "2");
    store.delete("meta", utf8("b"));
    expect([get(store, "a"), get(store, "b")]).toEqual(["2", undefined]);
    await manual.settle();
    await flushed;
    expect([get(store, "a"), get(store, "b")]).toEqual(["2", undefined]);
    const last = store.flush();
    await turns();
    await manual.settle();
    await last;
    expect([get(store, "a"), get(store, "b")]).toEqual(["2", undefined]);
  });

  test("find records by revision and by key, tombstones only by key", async () => {
    const store = open();
    store.putRecord(5, 0, utf8("five"), false);
    store.putRecord(5, 1, utf8("gone"), true);
    expect(store.bufferedRecord(5, 0)).toEqual(utf8("five"));
    expect(store.bufferedRecord(4, 0)).toBeUndefined();
    expect(store.bufferedRecord(5, 2)).toBeUndefined();
    expect(store.get("key", encodeRevisionKey(5, 1, true))).toEqual(utf8("gone"));
    expect(store.get("key", encodeRevisionKey(5, 1))).toBeUndefined();
    const flushed = store.flush();
    await turns();
    await manual.settle();
    await flushed;
    expect(store.bufferedRecord(5, 0)).toBeUndefined();
    expect(store.engineRecord(5, 0)).toEqual(utf8("five"));
  });

  test("entries and views hold what was written before", async () => {
    const store = open();
    expect(await store.entries("alarm")).toEqual([]);
    expect(manual.commits).toHaveLength(0);
    store.put("alarm", utf8("x"), utf8(""));
    const entries = store.entries("alarm");
    await turns();
    await manual.settle();
    expect((await entries).map(([key]) => Buffer.from(key).toString())).toEqual(["x"]);
  });
});

describe("commits", () => {
  test("begin an interval after the first write, one at a time", async () => {
    const store = open({ commitIntervalMs: 70 });
    put(store, "a", "1");
    put(store, "b", "1");
    expect(timers.map(({ delayMs }) => delayMs)).toEqual([70]);
    timers[0]!.callback();
    expect(manual.commits.map((ops) => ops.length)).toEqual([2]);
    put(store, "c", "1");
    expect(timers).toEqual([]);
    await manual.settle();
    await turns();
    expect(timers.map(({ delayMs }) => delayMs)).toEqual([70]);
  });

  test("begin in a later turn once the operations are many, never amid one", async () => {
    const store = open({ commitOpsMax: 3 });
    for (const key of ["a", "b", "c", "d"]) put(store, key, "1");
    expect(manual.inFlight).toBe(0);
    await turns();
    expect(manual.commits.map((ops) => ops.length)).toEqual([4]);
    for (const key of ["a", "b", "c"]) put(store, key, "2");
    await turns();
    expect(manual.inFlight).toBe(1);
    await manual.settle();
    await turns();
    expect(manual.commits.map((ops) => ops.length)).toEqual([4, 3]);
  });

  test("carry what the hook adds at that moment, also when nothing else is written", async () => {
    let index = 7;
    const infos: unknown[] = [];
    const store = open({
      beforeCommit: (add) => add("meta", utf8("consistent_index"), utf8(`${index}`)),
      meter: { committed: (info) => infos.push(info) },
    });
    put(store, "a", "1");
    const first = store.flush();
    await turns();
    index = 8;
    put(store, "a", "2");
    await manual.settle();
    await first;
    expect(Buffer.from(manual.backend.get("meta", utf8("consistent_index"))!).toString()).toBe("7");
    expect(Buffer.from(manual.backend.get("meta", utf8("a"))!).toString()).toBe("1");
    const second = store.flush();
    await turns();
    await manual.settle();
    await second;
    const third = store.flush();
    await turns();
    await manual.settle();
    await third;
    expect(infos).toEqual([
      { durationMs: 0, ops: 2, bytes: expect.any(Number) },
      { durationMs: 0, ops: 2, bytes: expect.any(Number) },
      { durationMs: 0, ops: 1, bytes: expect.any(Number) },
    ]);
  });

  test("are metered with their bytes, as are some gets and each batch of a scan", async () => {
    const seen = { bytes: 0, gets: 0, batches: 0 };
    const store = open({
      meter: {
        committed({ bytes }) {
          seen.bytes += bytes;
        },
        got: () => void seen.gets++,
        scanned: () => void seen.batches++,
      },
    });
    store.putRecord(5, 0, Buffer.alloc(10_000), false);
    const flushed = store.flush();
    await turns();
    await manual.settle();
    await flushed;
    for (let i = 0; i < 3 * limits.timedGetsOneIn; i++) store.engineRecord(5, 0);
    expect(await store.entries("key")).toHaveLength(1);
    expect(seen).toEqual({ bytes: 10_000 + limits.recordOverheadBytes, gets: 3, batches: 1 });
  });

  test("write records in revision order under their full keys", async () => {
    const store = open();
    store.putRecord(5, 0, utf8("x"), false);
    store.putRecord(5, 1, utf8("y"), true);
    store.putRecord(7, 0, utf8("z"), false);
    store.delete("key", encodeRevisionKey(2, 0));
    const flushed = store.flush();
    await turns();
    expect(manual.commits[0]!.map(({ key, value }) => [key, value])).toEqual([
      [encodeRevisionKey(5, 0), utf8("x")],
      [encodeRevisionKey(5, 1, true), utf8("y")],
      [encodeRevisionKey(7, 0), utf8("z")],
      [encodeRevisionKey(2, 0), undefined],
    ]);
    expect(store.get("key", encodeRevisionKey(2, 0))).toBeUndefined();
    await manual.settle();
    await flushed;
    expect(() => store.putRecord(9, 1, utf8("x"), false)).toThrow("out of order");
  });
});

test("gathers many operations in slices, and commits them at once", async () => {
  const most = limits.commitSliceOps;
  const store = open();
  store.deleteRecord(1, 0, true);
  for (let i = 0; i < most; i++) store.deleteRecord(2, i, false);
  for (let sub = 0; sub < most - 10; sub++) store.putRecord(7, sub, utf8(`${sub}`), sub % 3 === 0);
  for (let main = 8; main < 30; main++) store.putRecord(main, 0, utf8("single"), false);
  put(store, "a", "1");
  const flushed = store.flush();
  await turns(1);
  expect(manual.commits).toHaveLength(0);
  // Neither what is being gathered nor what comes meanwhile is lost, or goes with the other.
  store.putRecord(31, 0, utf8("later"), false);
  expect(store.bufferedRecord(7, most - 11)).toEqual(utf8(`${most - 11}`));
  await turns(4);
  const records = Array.from({ length: most - 10 }, (_, sub) => {
    const key = encodeRevisionKey(7, sub, sub % 3 === 0).toString("hex");
    return `${key} ${sub}`;
  });
  for (let main = 8; main < 30; main++) {
    records.push(`${encodeRevisionKey(main, 0).toString("hex")} single`);
  }
  records.push(`${encodeRevisionKey(1, 0, true).toString("hex")} -`);
  for (let i = 0; i < most; i++) records.push(`${encodeRevisionKey(2, i).toString("hex")} -`);
  records.push(`${utf8("a").toString("hex")} 1`);
  const made = manual.commits.map((ops) =>
    ops.map(({ key, value }) => {
      const text = value === undefined ? "-" : Buffer.from(value).toString();
      return `${Buffer.from(key).toString("hex")} ${text}`;
    }),
  );
  // Compared as one, because a difference of so many lines is slow to print.
  expect(made.map((lines) => lines.length)).toEqual([records.length]);
  expect(made[0]!.findIndex((line, i) => line !== records[i])).toBe(-1);
  await manual.settle();
  await flushed;
  const last = store.flush();
  await turns();
  expect(manual.commits[1]).toHaveLength(1);
  await manual.settle();
  await last;
});

test("a flush during a commit waits for the next one", async () => {
  const store = open();
  put(store, "a", "1");
  const first = store.flush();
  await turns();
  put(store, "b", "1");
  let isSecondDone = false;
  const second = store.flush().then(() => {
    isSecondDone = true;
  });
  await manual.settle();
  await first;
  await turns();
  expect([isSecondDone, manual.inFlight]).toEqual([false, 1]);
  await manual.settle();
  await second;
  expect(get(store, "b")).toBe("1");
});

test("a fault is reported once, and fails earlier and later flushes", async () => {
  const store = open();
  put(store, "a", "1");
  const first = store.flush();
  await turns();
  const second = store.flush();
  const results = Promise.allSettled([first, second]);
  manual.fail(new Error("the disk broke"));
  expect((await results).map(({ status }) => status)).toEqual(["rejected", "rejected"]);
  expect(faults).toEqual([new Error("the disk broke")]);
  await expect(store.flush()).rejects.toMatchObject({ code: "CLOSED" });
  expect(get(store, "a")).toBe("1");
  put(store, "b", "1");
  expect(timers).toEqual([]);
  await store.close();
});

test("what comes during a long commit is committed in parts, in order", async () => {
  let index = 0;
  const store = open({
    beforeCommit: (add) => add("meta", utf8("consistent_index"), utf8(`${index}`)),
  });
  const part = Buffer.alloc(limits.commitBytesMax / 2);
  store.putRecord(5, 0, utf8("five"), false);
  const first = store.flush();
  await turns();
  for (let main = 6; main <= 10; main++) {
    index = main;
    put(store, "a", `${main}`);
    store.putRecord(main, 0, part, false);
    await turns();
  }
  expect(manual.commits.map((ops) => ops.length)).toEqual([2]);
  const waiting = store.unsettled().map((generation) => generation.firstMain);
  expect(waiting).toEqual([5, 6, 8, 10]);
  expect(store.bufferedRecord(7, 0)).toHaveLength(part.length);
  expect(get(store, "a")).toBe("10");
  const last = store.flush();
  const stored: string[] = [];
  for (const wait of [first, undefined, undefined, last]) {
    await manual.settle();
    await wait;
    await turns();
    const indexes = ["consistent_index", "a"].map((key) => manual.backend.get("meta", utf8(key)));
    stored.push(indexes.map((value) => Buffer.from(value ?? []).toString()).join(" "));
  }
  expect(stored).toEqual(["0 ", "7 7", "9 9", "10 10"]);
  expect([manual.inFlight, store.bufferedBytes]).toEqual([0, 0]);
});

test("an engine that has nothing to do gets a mebibyte before the interval is over", async () => {
  const store = open();
  store.putRecord(1, 0, Buffer.alloc(limits.commitBytesEnough / 2), false);
  await turns();
  expect(manual.commits).toEqual([]);
  store.putRecord(2, 0, Buffer.alloc(limits.commitBytesEnough / 2), false);
  await turns();
  expect(manual.commits.map((ops) => ops.length)).toEqual([2]);
});

test("an engine gets no more deletions in one commit than it wants", async () => {
  const capabilities = { ...manual.backend.capabilities, deletedBytesMax: 1_000 };
  const store = open({ backend: { ...manual.backend, capabilities } });
  for (let main = 1; main <= 25; main++) store.putRecord(main, 0, Buffer.alloc(83), false);
  const first = store.flush();
  await turns();
  for (let main = 1; main <= 25; main++) {
    store.deleteRecord(main, 0, false);
    await turns(1);
  }
  const last = store.flush();
  for (const wait of [first, undefined, undefined, last]) {
    await manual.settle();
    await wait;
    await turns();
  }
  expect(manual.commits.map((ops) => ops.length)).toEqual([25, 10, 10, 5]);
});

test("pressure is on while too much waits", async () => {
  const store = open();
  store.put("meta", utf8("a"), Buffer.alloc(limits.bufferedBytesPressure));
  expect(store.pressure).toBe(true);
  const flushed = store.flush();
  await turns();
  expect(store.pressure).toBe(true);
  await manual.settle();
  await flushed;
  expect([store.pressure, store.bufferedBytes]).toEqual([false, 0]);
});

test("a new engine is not asked for its records before the first commit", async () => {
  const store = open({ isNew: true });
  const scanned: string[] = [];
  const { view } = manual.backend;
  manual.backend.view = () => {
    scanned.push("view");
    return view();
  };
  const records = async () =>
    (await store.entries("meta")).map((entry) =>
      entry.map((bytes) => Buffer.from(bytes).toString()),
    );
  const empty = await store.view();
  for await (const batch of empty.scan("key")) expect(batch).toBeUndefined();
  for (const key of ["b", "a", "c"]) put(store, key, "1");
  store.delete("meta", utf8("c"));
  expect(await records()).toEqual([
    ["a", "1"],
    ["b", "1"],
  ]);
  expect([scanned, manual.commits]).toEqual([[], []]);

  const flushed = store.flush();
  await turns();
  await manual.settle();
  await flushed;
  expect(await records()).toHaveLength(2);
  expect(scanned).toEqual(["view"]);
});

test("close commits what is buffered", async () => {
  const store = open();
  put(store, "a", "1");
  const closed = store.close();
  await turns();
  expect(manual.commits).toHaveLength(1);
  await manual.settle();
  await closed;
  await expect(store.flush()).rejects.toMatchObject({ code: "CLOSED" });
});

test("close releases the engine when its last commit fails", async () => {
  const store = open();
  put(store, "a", "1");
  const closed = store.close();
  const refused = expect(closed).rejects.toMatchObject({ cause: { message: "the disk broke" } });
  await turns();
  manual.fail(new Error("the disk broke"));
  await refused;
  await expect(manual.backend.view()).rejects.toMatchObject({ code: "CLOSED" });
});
