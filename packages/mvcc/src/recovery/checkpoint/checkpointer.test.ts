import { setImmediate as turn } from "node:timers/promises";
import { MemoryDisk } from "@kvorum/backends";
import { type Clock, MemoryFileSystem, type Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { type OpenedStore, openStore } from "../../testing/open-store.ts";
import { deleteOf, putOf, rangeOf } from "../../testing/requests.ts";
import type { CheckpointOptions } from "./checkpointer.ts";

const PATH = "/checkpoint-db";
let fs: MemoryFileSystem;
let lines: { readonly message: string; readonly fields: Readonly<Record<string, unknown>> }[];
beforeEach(() => {
  fs = new MemoryFileSystem();
  lines = [];
});

// A store that has crashed is never closed. Its timers would wake it amid the tests of another file.
const timers: Timer[] = [];
const kept = (timer: Timer): Timer => {
  timers.push(timer);
  return timer;
};
const clock: Clock = {
  ...nodeClock,
  after: (delayMs, callback) => kept(nodeClock.after(delayMs, callback)),
  every: (periodMs, callback) => kept(nodeClock.every(periodMs, callback)),
};
afterEach(() => {
  for (const timer of timers.splice(0)) timer.clear();
});

function open(
  disk: MemoryDisk,
  checkpoints: Partial<CheckpointOptions> = { sinceBytesMin: 1 },
): Promise<OpenedStore> {
  const log = (message: string, fields: Readonly<Record<string, unknown>>) =>
    void lines.push({ message, fields });
  const fixed = { fs, path: PATH, checkIntervalMs: 1 };
  // A store that has crashed may still try to commit its position.
  const onFault = (error: unknown) => expect(String(error)).toContain("disk has crashed");
  return openStore({
    disk,
    buffer: { onFault },
    store: { clock, log, checkpoints: { ...fixed, ...checkpoints } },
  });
}

async function line(message: string) {
  for (;;) {
    const found = lines.find((each) => each.message.includes(message));
    if (found !== undefined) return found.fields;
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** A store of twenty keys with a checkpoint. */
async function withCheckpoint(): Promise<MemoryDisk> {
  const opened = await open(new MemoryDisk());
  for (let i = 0; i < 20; i++) opened.store.put(putOf(`k${i}`, "1"));
  await line("wrote a checkpoint");
  await opened.close();
  lines = [];
  return opened.disk;
}

test("a small store has none", async () => {
  const opened = await open(new MemoryDisk(), {});
  opened.store.put(putOf("a", "1"));
  for (let turn = 0; turn < 50; turn++) await new Promise((resolve) => setImmediate(resolve));
  await opened.close();
  expect(await fs.list("/")).toEqual([]);
});

test("a start reads only what was written after the checkpoint", async () => {
  const disk = await withCheckpoint();
  const opened = await open(disk);
  expect(await line("kvstore restored")).toEqual({ "current-rev": 21, "checkpoint-rev": 21 });
  expect(opened.store.stat().keys).toBe(20);
  await opened.close();
});

test("the time that a checkpoint waits for its file does not lengthen its pauses", async () => {
  let nowMs = 0;
  const pausesMs: number[] = [];
  const fileOpen = fs.open.bind(fs);
  fs.open = (path, mode) => {
    nowMs += 1_000;
    return fileOpen(path, mode);
  };
  const timed: Clock = {
    ...clock,
    nowMs: () => nowMs,
    after: (delayMs, callback) => {
      if (nowMs > 0) pausesMs.push(delayMs);
      return clock.after(delayMs, callback);
    },
  };
  const log = (message: string) => void lines.push({ message, fields: {} });
  const checkpoints = { fs, path: PATH, checkIntervalMs: 1, sinceBytesMin: 1 };
  const opened = await openStore({ store: { clock: timed, log, checkpoints } });
  opened.store.put(putOf("a", "1"));
  await line("wrote a checkpoint");
  await opened.close();
  expect(new Set(pausesMs)).toEqual(new Set([0]));
});

/** One is due after each large put, and there is no moment between compactions to begin it. */
const NO_TIME = { sinceBytesMin: 1, deltaRecordBytesMin: 1e6, checkIntervalMs: 1e6 };

test("compactions that follow each other at once leave room for checkpoints", async () => {
  const opened = await open(await withCheckpoint(), NO_TIME);
  for (let round = 0; round < 5; round++) {
    opened.store.deleteRange(deleteOf({ key: `k${round}` }));
    opened.store.put(putOf("large", "1".repeat(10_000)));
    await opened.store.compact(opened.store.currentRevision).done;
  }
  await opened.close();
  const written = lines.filter(({ message }) => message.includes("wrote a checkpoint"));
  expect(written.map(({ fields }) => fields.revision)).toEqual([25, 29]);
  lines = [];
  const again = await open(opened.disk, {});
  expect(await line("kvstore restored")).toEqual({ "current-rev": 31, "checkpoint-rev": 29 });
  expect(again.store.stat().keys).toBe(16);
  await again.close();
});

test("a checkpoint that a compaction waits for is not ended by the next one", async () => {
  const opened = await open(await withCheckpoint(), NO_TIME);
  const compact = () => {
    opened.store.put(putOf("large", "1".repeat(10_000)));
    return opened.store.compact(opened.store.currentRevision).done;
  };
  await compact();
  const fileOpen = fs.open.bind(fs);
  let third: Promise<void> | undefined;
  fs.open = (path, mode) => {
    if (path.endsWith(".tmp")) third ??= compact();
    return fileOpen(path, mode);
  };
  await compact();
  await third;
  await opened.close();
  lines = [];
  await (await open(opened.disk, {})).close();
  expect(await line("kvstore restored")).toEqual({ "current-rev": 24, "checkpoint-rev": 23 });
});

test("a key stays deleted whose tombstone one compaction has kept for the next", async () => {
  const { store, disk, close } = await open(await withCheckpoint(), {});
  for (const key of ["k0", "k1"]) {
    store.deleteRange(deleteOf({ key }));
    await store.compact(store.currentRevision).done;
  }
  await close();
  lines = [];
  const again = await open(disk, {});
  expect(await line("kvstore restored")).toHaveProperty("checkpoint-rev");
  expect(again.store.stat().keys).toBe(18);
  await again.close();
});

test("a crash while a compaction waits for another one leaves the checkpoint usable", async () => {
  const { store, buffered, disk } = await open(await withCheckpoint(), {});
  // A list under way keeps the first one from ending.
  store.rangeChunks(rangeOf({ key: "k", rangeEnd: "l" }), 1).next();
  for (const key of ["k0", "k1", "k2"]) {
    store.put(putOf("other", "1"));
    store.deleteRange(deleteOf({ key }));
    store.compact(store.currentRevision);
    for (let turns = 0; turns < 50; turns++) await turn();
  }
  await buffered.flush();
  fs = fs.crash("drop");
  disk.crash();
  lines = [];
  const again = await open(disk, {});
  expect(await line("kvstore restored")).toEqual({ "current-rev": 27, "checkpoint-rev": 21 });
  await again.store.compactionsDone();
  await again.close();
  lines = [];
  const last = await open(disk, {});
  expect(await line("kvstore restored")).toHaveProperty("checkpoint-rev");
  expect(last.store.stat().keys).toBe(18);
  await last.close();
});

test.each(["while", "after"])(
  "a crash %s a compaction waits for a checkpoint leaves one that the next can use",
  async (when) => {
    const { store, buffered, disk } = await open(await withCheckpoint(), NO_TIME);
    const compact = (key: string) => {
      store.deleteRange(deleteOf({ key }));
      store.put(putOf("large", "1".repeat(10_000)));
      return store.compact(store.currentRevision).done;
    };
    await compact("k0");
    store.rangeChunks(rangeOf({ key: "k", rangeEnd: "l" }), 1).next();
    const fileOpen = fs.open.bind(fs);
    fs.open = async (path, mode) => {
      if (!path.endsWith(".tmp")) return fileOpen(path, mode);
      void compact("k2");
      for (let turns = 0; turns < 50; turns++) await turn();
      await buffered.flush();
      lines.push({ message: "while", fields: {} });
      return when === "while" ? new Promise(() => {}) : fileOpen(path, mode);
    };
    void compact("k1");
    await line(when === "while" ? "while" : "wrote a checkpoint");
    fs = fs.crash("drop");
    disk.crash();
    lines = [];
    const again = await open(disk, {});
    const checkpoint = when === "while" ? 21 : 25;
    expect(await line("restored")).toEqual({ "current-rev": 27, "checkpoint-rev": checkpoint });
    expect(again.store.stat().keys).toBe(18);
    await again.close();
  },
);

describe("an orderly stop", () => {
  const atStop = { sinceBytesMin: Number.POSITIVE_INFINITY, stopSinceBytesMin: 1 };
  const restored = async () => (await line("kvstore restored"))["checkpoint-rev"];

  async function stopAfter(puts: number, bytes: number): Promise<MemoryDisk> {
    const opened = await open(new MemoryDisk(), atStop);
    const value = "1".repeat(bytes);
    for (let i = 0; i < puts; i++) opened.store.put(putOf(`k${i}`, value));
    await opened.store.beforeStop();
    await opened.close();
    lines = [];
    return opened.disk;
  }

  test("leaves nothing to read that would take longer than a checkpoint", async () => {
    const opened = await open(await stopAfter(20, 1_000), atStop);
    expect(await restored()).toBe(21);
    opened.store.put(putOf("k0", "2"));
    await opened.store.beforeStop();
    await opened.close();
    lines = [];
    // The last put is read more quickly than a checkpoint is written.
    await (await open(opened.disk, atStop)).close();
    expect(await restored()).toBe(21);
  });

  test("writes one for small records too, which a start reads one by one", async () => {
    await (await open(await stopAfter(20, 1), atStop)).close();
    expect(await restored()).toBe(21);
  });

  test("hurries a checkpoint that is under way", async () => {
    const opened = await open(new MemoryDisk());
    for (let i = 0; i < 5_000; i++) opened.store.put(putOf(`k${i}`, "1"));
    while ((await fs.list("/")).length === 0) await new Promise((resolve) => setImmediate(resolve));
    await opened.store.beforeStop();
    expect(lines.map(({ message }) => message)).toContain("wrote a checkpoint of the index");
    await opened.close();
  });
});

test("an orderly stop begins a checkpoint anew when much has come since", async () => {
  const settings = { sinceBytesMin: 1, stopSinceBytesMin: 1 };
  const opened = await open(new MemoryDisk(), settings);
  for (let i = 0; i < 5_000; i++) opened.store.put(putOf(`k${i}`, "1".repeat(1_000)));
  while ((await fs.list("/")).length === 0) await new Promise((resolve) => setImmediate(resolve));
  for (let i = 0; i < 5_000; i++) opened.store.put(putOf(`k${i}`, "2".repeat(1_000)));
  await opened.store.beforeStop();
  await opened.close();
  const written = lines.filter(({ message }) => message.includes("wrote a checkpoint"));
  expect(written.map(({ fields }) => fields.revision)).toEqual([10_001]);
});

describe("the whole store is read", () => {
  async function expectWholeScan(disk: MemoryDisk, reason: string, keys = 20): Promise<void> {
    const opened = await open(disk, {});
    expect(String((await line("can't use the checkpoint")).reason)).toContain(reason);
    expect(await line("kvstore restored")).not.toHaveProperty("checkpoint-rev");
    expect(opened.store.stat().keys).toBe(keys);
    const held = opened.buffered.sizes.heldSince(opened.buffered.sizes.removed());
    const records = await opened.buffered.entries("key");
    expect(held.count).toBe(records.length);
    await opened.close();
  }

  test("when a byte of the file has changed, or its end is missing", async () => {
    const disk = await withCheckpoint();
    const whole = await fs.readFile(`${PATH}.index`);
    const changed = Buffer.from(whole);
    changed[whole.length >> 1]! ^= 1;
    for (const bytes of [changed, whole.subarray(0, -1)]) {
      lines = [];
      await fs.writeFile(`${PATH}.index`, bytes);
      await expectWholeScan(disk, "it is corrupt");
    }
  });

  test("when a release that knows no checkpoints has compacted", async () => {
    const disk = await withCheckpoint();
    const opened = await openStore({ disk });
    opened.store.deleteRange(deleteOf({ key: "k0" }));
    opened.store.put(putOf("k1", "2"));
    await opened.store.compact(opened.store.currentRevision).done;
    await opened.close();
    await expectWholeScan(disk, "compactions up to -1, the store up to 23", 19);
  });

  test("when the engine's files are those of another time or member", async () => {
    await withCheckpoint();
    const older = await openStore();
    for (let i = 0; i < 10; i++) older.store.put(putOf(`k${i}`, "1"));
    await older.close();
    await expectWholeScan(older.disk, "another store", 10);
    lines = [];
    await withCheckpoint();
    const other = await openStore();
    for (let i = 0; i < 30; i++) other.store.put(putOf(`other${i}`, "1"));
    await other.close();
    await expectWholeScan(other.disk, "another store", 30);
  });

  test("when the store has another history, in which the newest key has changed since", async () => {
    await withCheckpoint();
    const other = await openStore();
    for (let i = 0; i < 19; i++) other.store.put(putOf(`k${i}`, "1"));
    for (const key of ["own", "k19"]) other.store.put(putOf(key, "1"));
    await other.close();
    await expectWholeScan(other.disk, "another store", 21);
    expect(await fs.list("/")).toEqual([]);
  });

  test("when it can't be opened for once; it stays for the next start", async () => {
    const disk = await withCheckpoint();
    fs.inject({ operation: "open", code: "EIO", pathPart: "index" });
    await expectWholeScan(disk, "EIO");
    expect(await fs.list("/")).toEqual(["checkpoint-db.index"]);
  });

  test("when what a compaction deletes could not be noted", async () => {
    const opened = await open(await withCheckpoint(), {});
    opened.store.deleteRange(deleteOf({ key: "k0" }));
    opened.store.put(putOf("k1", "2"));
    fs.inject({ operation: "sync", code: "ENOSPC", pathPart: "tombstones" });
    fs.inject({ operation: "write", code: "ENOSPC", pathPart: "tombstones" });
    await opened.store.compact(opened.store.currentRevision).done;
    await line("failed to note what a compaction deletes");
    await opened.close();
    lines = [];
    await expectWholeScan(opened.disk, "compactions up to -1, the store up to 23", 19);
  });
});
