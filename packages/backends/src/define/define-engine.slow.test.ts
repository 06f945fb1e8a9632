import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { bytesToLatin1, latin1ToBytes } from "@kvorum/base";
import { scratchDirectory } from "@kvorum/base/testing";
import { testEngine } from "@kvorum/conformance";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { FastBackend } from "../port/fast-paths.ts";
import { BUCKETS, type Op } from "../port/port.ts";
import { EstimatedSize } from "../shared/lifecycle/estimated-size.ts";
import { COLD_READS_SAMPLE_PERIOD, UNUSED_BYTES_MIN } from "../shared/limits.ts";
import { yieldToEvents } from "../shared/scan/scan-batch.ts";
import { createSortedRecords } from "../shared/scan/sorted-records.ts";
import { defineEngine } from "./define-engine.ts";
import type { Scannable, Store } from "./definition.ts";

const parent = scratchDirectory("define");

/** A store in memory whose scans are asynchronous. */
function storeInMemory(): Store {
  const buckets = new Map(BUCKETS.map((name) => [name, createSortedRecords<Uint8Array>()]));
  const scanOf = (records: typeof buckets): Scannable["scan"] =>
    async function* (bucket, { start, end }) {
      const last = bytesToLatin1(end);
      for (const [key, value] of records.get(bucket)!.clone().entries(bytesToLatin1(start))) {
        if (key >= last) return;
        yield [latin1ToBytes(key), value];
      }
    };
  return {
    get: (bucket, key) => buckets.get(bucket)!.get(bytesToLatin1(key)),
    async write(ops) {
      await yieldToEvents();
      for (const { bucket, key, value } of ops) {
        if (value === undefined) buckets.get(bucket)!.delete(bytesToLatin1(key));
        else buckets.get(bucket)!.set(bytesToLatin1(key), value);
      }
    },
    scan: scanOf(buckets),
    stat() {
      const records = [...buckets.values()].flatMap((bucket) => bucket.valuesArray());
      const sizeBytes = records.reduce((sum, { length }) => sum + length, 0);
      return { sizeBytes, sizeInUseBytes: sizeBytes };
    },
    compact() {},
  };
}

describe("views that are made of the store itself", () => {
  const engine = defineEngine({ name: "map", persistent: false, open: storeInMemory });
  testEngine({ engine, test });
});

const put = (number: number): Op => {
  return { bucket: "key", key: Buffer.of(number), value: Buffer.of(number) };
};

test("a view may be a snapshot that the engine holds", async () => {
  const closed: string[] = [];
  const engine = defineEngine({
    name: "moments",
    open() {
      const now = storeInMemory();
      const then = storeInMemory();
      return {
        ...now,
        async write(ops) {
          await now.write(ops);
          if (ops.length === 2) await then.write(ops);
        },
        view: () => ({ scan: then.scan, close: () => void closed.push("view") }),
      };
    },
  });
  const store = await engine.open({ directory: join(parent, "moments") });
  await store.commit([put(1), put(2)]);
  const view = await store.view();
  await store.commit([put(3)]);
  for await (const { keys } of view.scan("key")) expect(keys).toEqual([Buffer.of(1), Buffer.of(2)]);
  await store.close();
  expect(closed).toEqual(["view"]);
});

test("an engine's error names the directory, and fails the store", async () => {
  const directory = join(parent, "throws");
  const engine = defineEngine({
    name: "throws",
    open: () => ({
      ...storeInMemory(),
      write() {
        throw Object.assign(new Error("write: no space"), { code: "ENOSPC" });
      },
    }),
  });
  const store = await engine.open({ directory });
  const refusal = { code: "NO_SPACE", message: expect.stringContaining(directory) };
  await expect(store.commit([put(1)])).rejects.toMatchObject(refusal);
  expect(() => store.get("key", Buffer.of(1))).toThrow(expect.objectContaining(refusal));
  await store.close();
});

test("corruption is recognized by the messages of LevelDB and RocksDB", async () => {
  const get = () => {
    throw new Error("Get failed: Corruption: block checksum mismatch");
  };
  const engine = defineEngine({ name: "damaged", open: () => ({ ...storeInMemory(), get }) });
  const store = await engine.open({ directory: join(parent, "damaged") });
  const damage = expect.objectContaining({ code: "CORRUPT" });
  expect(() => store.get("key", Buffer.of(1))).toThrow(damage);
  await store.close();
});

test("writes go on during a compaction that allows it, and closing ends it", async () => {
  let cancel: ((error: Error) => void) | undefined;
  const compact = () =>
    new Promise<void>((_, reject) => {
      cancel = reject;
    });
  const engine = defineEngine({
    name: "patient",
    compactsDuringWrites: true,
    open: () => ({
      ...storeInMemory(),
      compact,
      close: () => cancel!(new Error("cancelled")),
    }),
  });
  const store = await engine.open({ directory: join(parent, "patient") });
  const defragmentation = store.defragment(() => {});
  await vi.waitFor(() => expect(cancel).toBeDefined());
  await store.commit([put(1)]);
  expect(store.get("key", Buffer.of(1))).toEqual(Buffer.of(1));
  const closed = expect.objectContaining({ code: "CLOSED" });
  await Promise.all([expect(defragmentation).rejects.toEqual(closed), store.close()]);
});

test.each([
  ["CORRUPT", "a wrong checksum", Buffer.from("no checksum")],
  ["IO", "text instead of bytes", "text"],
])("a scan fails with %s for %s", async (code, _, value) => {
  const scan: Store["scan"] = (_, { end }) => [[end, value as Buffer]];
  const engine = defineEngine({ name: "odd", open: () => ({ ...storeInMemory(), scan }) });
  const store = await engine.open({ directory: join(parent, "unsorted") });
  const batches = (await store.view()).scan("key")[Symbol.asyncIterator]();
  await expect(batches.next()).rejects.toMatchObject({ code });
  await store.close();
});

test.each([
  ["before the start", ["a", "c"]],
  ["at the end", ["b", "d"]],
  ["beyond the end", ["b", "c", "da"]],
  ["twice", ["b", "b"]],
  ["before its own prefix", ["bb", "b"]],
  ["in the order of signed bytes", ["b\xff", "b\x01"]],
])("a scan that returns a key %s fails", async (_, texts) => {
  const inner = storeInMemory();
  const keys = texts.map(latin1ToBytes);
  const scan: Store["scan"] = (bucket) => keys.map((key) => [key, inner.get(bucket, key)!]);
  const engine = defineEngine({ name: "odd", persistent: false, open: () => ({ ...inner, scan }) });
  const store = await engine.open({ directory: join(parent, "odd") });
  await store.commit(keys.map((key) => ({ bucket: "key", key, value: key })));
  const range = { start: Buffer.from("b"), end: Buffer.from("d") };
  const batches = (await store.view()).scan("key", range)[Symbol.asyncIterator]();
  const message = expect.stringContaining("out of order or outside the range");
  await expect(batches.next()).rejects.toMatchObject({ code: "IO", message });
  await store.close();
});

test("a module that doesn't export its engine is reported", async () => {
  const directory = join(parent, "unexported");
  const module = new URL("../shared/limits.ts", import.meta.url).href;
  const closed: string[] = [];
  const close = () => void closed.push("store");
  const open = () => ({ ...storeInMemory(), close });
  const engine = defineEngine({ name: "unexported", module, open });
  await expect(engine.open({ directory })).rejects.toMatchObject({
    code: "ENGINE",
    message: expect.stringContaining(`${module} must export the engine "unexported"`),
  });
  expect(closed).toEqual(["store"]);
});

test("a defragmentation does not settle for a compaction that began by itself before", async () => {
  const ends: (() => void)[] = [];
  const engine = defineEngine({
    name: "wasteful",
    compactsDuringWrites: true,
    open: () => ({
      ...storeInMemory(),
      stat: () => ({ sizeBytes: UNUSED_BYTES_MIN, sizeInUseBytes: 0 }),
      compact: () => new Promise<void>((resolve) => ends.push(resolve)),
    }),
  });
  const store = await engine.open({ directory: join(parent, "wasteful") });
  await store.commit([{ ...put(1), value: Buffer.alloc(UNUSED_BYTES_MIN) }]);
  await vi.waitFor(() => expect(ends).toHaveLength(1));
  const defragmentation = store.defragment(() => {});
  ends[0]!();
  await vi.waitFor(() => expect(ends).toHaveLength(2));
  ends[1]!();
  await defragmentation;
  await store.close();
});

test("a store that reports no unused space is compacted whenever half of it was deleted", async () => {
  const ends: (() => void)[] = [];
  const asked: boolean[] = [];
  const bytes = UNUSED_BYTES_MIN;
  const engine = defineEngine({
    name: "unaware",
    compactsDuringWrites: true,
    open: () => ({
      ...storeInMemory(),
      stat: () => ({ sizeBytes: bytes, sizeInUseBytes: bytes }),
      compact(request) {
        asked.push(request!.isAsked);
        return new Promise<void>((resolve) => ends.push(resolve));
      },
    }),
  });
  const store: FastBackend = await engine.open({ directory: join(parent, "unaware") });
  store.noteDeleted!({ bytes, leftBytes: bytes });
  await vi.waitFor(() => expect(asked).toEqual([false]));
  store.noteDeleted!({ bytes, leftBytes: 0 });
  ends[0]!();
  await vi.waitFor(() => expect(asked).toEqual([false, false]));
  store.noteDeleted!({ bytes, leftBytes: 0 });
  const defragmentation = store.defragment(() => {});
  ends[1]!();
  await vi.waitFor(() => expect(asked).toEqual([false, false, true]));
  store.noteDeleted!({ bytes, leftBytes: 0 });
  ends[2]!();
  await defragmentation;
  await vi.waitFor(() => expect(asked).toEqual([false, false, true, false]));
  ends[3]!();
  await store.close();
});

test("a store is not compacted without room for a copy, and goes on", async () => {
  const compact = vi.fn();
  const stat = () => ({ sizeBytes: 2 ** 52, sizeInUseBytes: 2 ** 52 });
  const engine = defineEngine({
    name: "vast",
    open: () => ({ ...storeInMemory(), stat, compact }),
  });
  const store = await engine.open({ directory: join(parent, "vast") });
  await expect(store.defragment(() => {})).rejects.toMatchObject({ code: "NO_SPACE" });
  expect(compact).not.toHaveBeenCalled();
  await store.commit([put(1)]);
  await store.close();
});

test("without stat, the space for a copy is estimated from the files and the deletions", async () => {
  const directory = join(parent, "statless");
  const compact = vi.fn();
  const { get, write, scan } = storeInMemory();
  const engine = defineEngine({ name: "statless", open: () => ({ get, write, scan, compact }) });
  const store: FastBackend = await engine.open({ directory });
  const size = vi.spyOn(EstimatedSize.prototype, "bytes", "get").mockReturnValue(2 ** 52);
  onTestFinished(() => size.mockRestore());
  store.noteDeleted!({ bytes: 0, leftBytes: 2 ** 50 });
  await expect(store.defragment(() => {})).rejects.toMatchObject({ code: "NO_SPACE" });
  expect(compact).not.toHaveBeenCalled();
  await store.commit([put(1)]);
  store.noteDeleted!({ bytes: 2 ** 50 - 100, leftBytes: 100 });
  await store.defragment(() => {});
  expect(compact).toHaveBeenCalledOnce();
  await store.close();
});

test("the hints of a definition are capabilities", () => {
  const hints = {
    deletedBytesMax: 1_000,
    blindDeletes: true,
    costlyCommits: true,
    preallocatedBytes: 1,
  };
  const engine = defineEngine({ name: "hinted", ...hints, open: storeInMemory });
  expect(engine.capabilities).toMatchObject(hints);
});

test("afterWrite is called before a commit or a defragmentation settles", async () => {
  const afterWrite = vi.fn();
  const open = () => ({ ...storeInMemory(), afterWrite });
  const engine = defineEngine({ name: "renewed", keyBytesMax: 100, open });
  const store = await engine.open({ directory: join(parent, "renewed") });
  await store.commit([put(1)]);
  expect(afterWrite).toHaveBeenCalledTimes(1);
  await store.defragment(() => {});
  expect(afterWrite).toHaveBeenCalledTimes(2);
  await store.close();
});

test("a store prefetches once its reads come from the disk, and is closed after that", async () => {
  const calls: string[] = [];
  let fail = (_: Error): void => {};
  const prefetch = (bucket: string, keys: readonly Buffer[]) => {
    calls.push(`${bucket} ${keys}`);
    return new Promise((_, reject) => {
      fail = reject;
    });
  };
  const open = () => ({ ...storeInMemory(), prefetch, close: () => calls.push("close") });
  const store: FastBackend = await defineEngine({ name: "cold", keyBytesMax: 100, open }).open({
    directory: join(parent, "cold"),
    warn: (message) => calls.push(message),
  });
  store.readAhead!([Buffer.from("cached")]);
  let fsRead = 0;
  const usage = vi.spyOn(process, "resourceUsage");
  onTestFinished(() => usage.mockRestore());
  usage.mockImplementation(() => ({ fsRead: fsRead++ }) as NodeJS.ResourceUsage);
  for (let i = 0; i < COLD_READS_SAMPLE_PERIOD; i++) store.get("key", Buffer.of(1));
  expect(store.isCold).toBe(true);
  const prefetched = store.readAhead!([Buffer.from("a"), Buffer.from("b")]);
  const closed = store.close();
  await yieldToEvents();
  fail(new Error("busy"));
  await Promise.all([prefetched, closed]);
  expect(calls).toEqual(["key a,b", "prefetching failed: busy", "close"]);
});

test("reads don't wait for a prefetch that hangs, and start no other until it ends", async () => {
  const hanging = Promise.withResolvers<void>();
  const prefetch = vi.fn(() => hanging.promise);
  const open = () => ({ ...storeInMemory(), prefetch });
  const store: FastBackend = await defineEngine({ name: "late", keyBytesMax: 100, open }).open({
    directory: join(parent, "late"),
  });
  let fsRead = 0;
  const usage = vi.spyOn(process, "resourceUsage");
  onTestFinished(() => usage.mockRestore());
  usage.mockImplementation(() => ({ fsRead: fsRead++ }) as NodeJS.ResourceUsage);
  for (let i = 0; i < COLD_READS_SAMPLE_PERIOD; i++) store.get("key", Buffer.of(1));
  const read = () => store.readAhead!([Buffer.from("a")], { waits: true });
  await read();
  await read();
  expect(prefetch).toHaveBeenCalledTimes(1);
  hanging.resolve();
  await yieldToEvents();
  await read();
  expect(prefetch).toHaveBeenCalledTimes(2);
  await store.close();
});

test("files in directories of the engine's own count for its size", async () => {
  const directory = join(parent, "nested");
  mkdirSync(join(directory, "a", "b"), { recursive: true });
  writeFileSync(join(directory, "a", "b", "data"), Buffer.alloc(1_000_000));
  const { get, write, scan } = storeInMemory();
  const engine = defineEngine({ name: "nested", open: () => ({ get, write, scan }) });
  const store = await engine.open({ directory });
  expect(store.stat().sizeBytes).toBeGreaterThan(1_000_000);
  await store.close();
});

test("a store is not closed during a scan", async () => {
  const calls: string[] = [];
  async function* scan() {
    await delay(20);
    calls.push("scanned");
    yield* [];
  }
  const view = () => ({ scan, close: () => calls.push("view") });
  const open = () => ({ ...storeInMemory(), view, close: () => calls.push("store") });
  const store = await defineEngine({ name: "slow", open }).open({
    directory: join(parent, "slow"),
  });
  const opened = await store.view();
  const scanning = opened.scan("key")[Symbol.asyncIterator]().next();
  await Promise.allSettled([scanning, opened.close(), store.close()]);
  expect(calls).toEqual(["scanned", "view", "store"]);
});

test.each([
  ["get must be synchronous", { get: async () => undefined }],
  ["a store with scan", { scan: undefined }],
  ["write is a generator", { *write() {} }],
  ["afterWrite must be synchronous", { async afterWrite() {} }],
  ["name it compact", { defragment() {} }],
  ["stat must return", { stat: async () => ({ sizeBytes: 1, sizeInUseBytes: 1 }) }],
  ["stat must return", { stat: () => ({ size: 1, used: 1 }) }],
])("an author's mistake is named: %s", async (text, mistake) => {
  const open = () => ({ ...storeInMemory(), compact: undefined, ...mistake }) as unknown as Store;
  const engine = defineEngine({ name: "mistaken", persistent: false, open });
  const reading = engine.open({ directory: parent }).then(async (backend) => {
    try {
      backend.get("meta", Buffer.from("a"));
    } finally {
      await backend.close();
    }
  });
  await expect(reading).rejects.toMatchObject({
    code: "ENGINE",
    message: expect.stringContaining(text),
  });
});
