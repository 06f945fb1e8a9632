import { createMemoryEngine, MemoryDisk } from "@kvorum/backends";
import { MemoryFileSystem } from "@kvorum/base";
import { beforeEach, expect, test } from "vitest";
import { RecordSizes } from "../../record/record-sizes.ts";
import { revisionKeyMain } from "../../record/revision-key.ts";
import { type OpenedStore, openStore } from "../../testing/open-store.ts";
import { deleteOf, putOf } from "../../testing/requests.ts";
import type { CheckpointOptions } from "./checkpointer.ts";
import { deltaFrameOf } from "./delta-frame.ts";
import { deltaPauseFactor } from "./due-work.ts";
import { readFrames } from "./frame-file.ts";
import { limits } from "./limits.ts";

const PATH = "/checkpoint-db";
const INDEX = `${PATH}.index`;
const LARGE = "v".repeat(2_000);
const NEVER = Number.POSITIVE_INFINITY;
const APPENDS = { sinceBytesMin: NEVER, deltaSinceBytesMin: 1 };

let fs: MemoryFileSystem;
let lines: Record<string, unknown>[];
beforeEach(() => {
  fs = new MemoryFileSystem();
  lines = [];
});

/** With the first revision that its start has asked the engine for. */
async function open(disk: MemoryDisk, options: Partial<CheckpointOptions>) {
  lines = [];
  const backend = await createMemoryEngine({ disk }).open({ directory: "/store" });
  const view = backend.view.bind(backend);
  const scans: number[] = [];
  backend.view = async () => {
    const whole = await view();
    return {
      scan(bucket, range) {
        if (bucket === "key") scans.push(revisionKeyMain(range!.start!));
        return whole.scan(bucket, range);
      },
      close: () => whole.close(),
    };
  };
  const log = (message: string, fields: object) => void lines.push({ message, ...fields });
  const checkpoints = { fs, path: PATH, checkIntervalMs: 1, ...options };
  const opened = await openStore({ disk, buffer: { backend }, store: { log, checkpoints } });
  return Object.assign(opened, { readFrom: scans[0], scans });
}

async function until(isSo: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await isSo())) await new Promise((resolve) => setImmediate(resolve));
}

const hasLine = (part: string) => lines.some(({ message }) => String(message).includes(part));

async function framesOfDelta() {
  const file = await fs.open(INDEX, "read");
  const frames = [];
  for await (const { kind, payload, end } of readFrames(file)) {
    if (kind === "heads") frames.push({ ...deltaFrameOf(payload), end });
  }
  await file.close();
  return frames;
}

function appended({ store }: OpenedStore): Promise<void> {
  return until(async () => (await framesOfDelta()).at(-1)?.upTo === store.currentRevision);
}

/** Twenty keys in a checkpoint at revision 21, opened again so that only the delta grows. */
async function withCheckpoint(options: Partial<CheckpointOptions> = APPENDS) {
  const first = await open(new MemoryDisk(), { sinceBytesMin: 1 });
  for (let i = 0; i < 20; i++) first.store.put(putOf(`k${i}`, "1"));
  await until(() => hasLine("wrote a checkpoint"));
  await first.close();
  return open(first.disk, options);
}

test("a start reads no value that the delta covers", async () => {
  const opened = await withCheckpoint();
  for (let i = 10; i < 30; i++) opened.store.put(putOf(`k${i}`, LARGE));
  opened.store.deleteRange(deleteOf({ key: "k0" }));
  await appended(opened);
  const { heldBytes } = opened.buffered.sizes;
  await opened.close();
  const again = await open(opened.disk, APPENDS);
  expect(again.readFrom).toBe(42);
  expect(again.store.stat().keys).toBe(29);
  expect(again.buffered.sizes.heldBytes).toBe(heldBytes);
  await again.close();
});

test("nothing is read back from the engine that this process has written", async () => {
  const opened = await withCheckpoint();
  for (const key of ["a", "b", "c"]) {
    opened.store.put(putOf(key, LARGE));
    await appended(opened);
  }
  expect(opened.scans.filter((from) => from > 21)).toEqual([]);
  await opened.close();
});

test("what came before a start, or in a commit of many small records, is read back", async () => {
  const first = await withCheckpoint({ sinceBytesMin: NEVER });
  first.store.put(putOf("before", LARGE));
  await first.close();
  const often = { ...APPENDS, deltaSinceBytesMin: 1e6, deltaRecordBytesMin: 0 };
  const opened = await open(first.disk, often);
  opened.store.put(putOf("a", "v".repeat(1e6)));
  await appended(opened);
  opened.store.put(putOf("b", LARGE));
  await opened.buffered.flush();
  for (let i = 0; i <= limits.settledSmallRecordsMax; i++) opened.store.put(putOf(`s${i}`, "1"));
  await opened.buffered.flush();
  opened.store.put(putOf("c", "v".repeat(1e6)));
  await appended(opened);
  expect(opened.scans.filter((from) => from > 21)).toEqual([22, 24]);
  const { currentRevision, keys } = opened.store.stat();
  await opened.close();
  const again = await open(opened.disk, APPENDS);
  expect([again.readFrom, again.store.stat().keys]).toEqual([currentRevision, keys]);
  await again.close();
});

test("a power loss takes nothing from a completed extension of the delta", async () => {
  const opened = await withCheckpoint({ sinceBytesMin: NEVER, stopSinceBytesMin: 1 });
  opened.store.put(putOf("a", "v".repeat(1_000)));
  await opened.store.beforeStop();
  await opened.close();
  fs = fs.crash("drop");
  expect(await framesOfDelta()).toHaveLength(1);
});

test("a frame ends with a whole revision, and a start goes on behind the last whole one", async () => {
  const opened = await withCheckpoint();
  const keyOf = (i: number) => `long${i}`.padEnd(1_000, "k");
  for (let i = 0; i < 400; i++) opened.store.put(putOf(keyOf(i), "v".repeat(4_000)));
  // One revision with more than a frame's bytes of heads.
  opened.store.deleteRange(deleteOf({ key: "long", rangeEnd: "lonh" }));
  for (let i = 0; i < 5; i++) opened.store.put(putOf(keyOf(i), LARGE));
  await appended(opened);
  await opened.close();
  const frames = await framesOfDelta();
  expect(frames.map(({ upTo }) => upTo)).toEqual([281, 422, 427]);
  const whole = await fs.readFile(INDEX);
  for (const [i, { end }] of frames.entries()) {
    await fs.writeFile(INDEX, whole.subarray(0, end - 1));
    const again = await open(opened.disk, { sinceBytesMin: NEVER });
    expect(again.readFrom).toBe(frames[i - 1]?.upTo ?? 21);
    expect(again.store.stat().keys).toBe(25);
    await again.close();
  }
});

test("a frame that doesn't follow those before it is not used", async () => {
  const opened = await withCheckpoint();
  const checkpoint = await fs.readFile(INDEX);
  for (const key of ["a", "b"]) {
    opened.store.put(putOf(key, LARGE));
    await appended(opened);
  }
  await opened.close();
  const second = (await fs.readFile(INDEX)).subarray((await framesOfDelta())[0]!.end);
  await fs.writeFile(INDEX, Buffer.concat([checkpoint, second]));
  const again = await open(opened.disk, { sinceBytesMin: NEVER });
  expect(again.readFrom).toBe(21);
  expect(again.store.stat().keys).toBe(22);
  await again.close();
});

test("a delta that is ahead of the engine's files is not trusted", async () => {
  const opened = await withCheckpoint();
  opened.store.put(putOf("a", LARGE));
  await appended(opened);
  await opened.close();
  const older = await openStore();
  for (let i = 0; i < 20; i++) older.store.put(putOf(`k${i}`, "1"));
  await older.close();
  const again = await open(older.disk, APPENDS);
  expect(hasLine("can't use the checkpoint")).toBe(true);
  expect([again.store.stat().keys, again.store.currentRevision]).toEqual([20, 21]);
  await again.close();
});

test("a compaction that was cut short may have deleted the last record that it knows", async () => {
  const opened = await withCheckpoint({ ...APPENDS, deltaSinceBytesMin: LARGE.length });
  opened.store.put(putOf("k0", LARGE));
  await appended(opened);
  for (let i = 0; i < 2; i++) opened.store.put(putOf("k0", "2"));
  await opened.store.compact(opened.store.currentRevision).done;
  opened.buffered.delete("meta", Buffer.from("finishedCompactRev"));
  await opened.close();
  const again = await open(opened.disk, APPENDS);
  expect(hasLine("can't use the checkpoint")).toBe(false);
  expect(again.readFrom).toBe(22);
  await again.store.compactionsDone();
  await again.close();
});

test("a new checkpoint takes over what was appended while it was written", async () => {
  const opened = await withCheckpoint({ ...APPENDS, sinceBytesMin: 1 });
  const rename = fs.rename.bind(fs);
  const open = fs.open.bind(fs);
  let taken: number[] | undefined;
  fs.open = async (path, mode) => {
    if (path.endsWith(".tmp") && taken === undefined) {
      opened.store.put(putOf("meanwhile", LARGE));
      await appended(opened);
    }
    return open(path, mode);
  };
  fs.rename = async (from, to) => {
    await rename(from, to);
    taken ??= (await framesOfDelta()).map(({ upTo }) => upTo);
  };
  for (let i = 0; i < 20; i++) opened.store.put(putOf(`k${i}`, LARGE));
  await until(() => taken !== undefined);
  expect(taken).toEqual([42]);
  await opened.close();
});

test("of a frame that begins before its checkpoint, only the later part is used", async () => {
  const opened = await withCheckpoint();
  const checkpointBytes = (await fs.readFile(INDEX)).length;
  for (const key of ["a", "b"]) opened.store.put(putOf(key, LARGE));
  await appended(opened);
  const { heldBytes } = opened.buffered.sizes;
  await opened.close();
  const frame = (await fs.readFile(INDEX)).subarray(checkpointBytes);
  await fs.remove(INDEX);
  // The same workload once more, with a checkpoint between the two puts.
  const twin = await open(new MemoryDisk(), { sinceBytesMin: 1 });
  for (let i = 0; i < 20; i++) twin.store.put(putOf(`k${i}`, "1"));
  twin.store.put(putOf("a", LARGE));
  await until(() => hasLine("wrote a checkpoint"));
  await twin.close();
  await fs.writeFile(INDEX, Buffer.concat([await fs.readFile(INDEX), frame]));
  const again = await open(opened.disk, { sinceBytesMin: NEVER });
  expect([again.readFrom, again.buffered.sizes.heldBytes]).toEqual([23, heldBytes]);
  await again.close();
});

test.each([
  ["extends it by a little", 1, [22]],
  ["writes a checkpoint when that is quicker than to catch up", 20, []],
])("an orderly stop %s", async (_, puts, frames) => {
  const opened = await withCheckpoint({ sinceBytesMin: NEVER, stopSinceBytesMin: 1 });
  for (let i = 0; i < puts; i++) opened.store.put(putOf(`k${i}`, "v".repeat(1_000)));
  await opened.store.beforeStop();
  await opened.close();
  expect(hasLine("wrote a checkpoint")).toBe(frames.length === 0);
  expect((await framesOfDelta()).map(({ upTo }) => upTo)).toEqual(frames);
});

test("an orderly stop writes a checkpoint in place of a long delta", async () => {
  const first = await withCheckpoint();
  for (let i = 0; i < 100; i++) first.store.put(putOf("k0", LARGE));
  await appended(first);
  await first.close();
  const opened = await open(first.disk, { sinceBytesMin: 1, checkIntervalMs: 1e6 });
  await opened.store.beforeStop();
  await opened.close();
  expect([hasLine("wrote a checkpoint"), await framesOfDelta()]).toEqual([true, []]);
});

test("the delta's writer pauses less when it is behind", () => {
  const sizes = new RecordSizes();
  const end = { position: 0, revision: 1, put: sizes.totalPut };
  const standing = {
    sizes,
    checkpointBytes: 1,
    checkpointPut: end.put,
    delta: { end, sizeBytes: 0 },
    notesBytes: 0,
    options: { deltaSinceBytesMin: 5_000 },
  };
  sizes.put(2, 0, 6_000);
  expect(deltaPauseFactor(standing)).toBeGreaterThan(1);
  sizes.put(3, 0, 6_000);
  expect(deltaPauseFactor(standing)).toBeLessThan(1);
});

test("small records get no delta, since a start reads them as quickly", async () => {
  const opened = await withCheckpoint({ ...APPENDS, stopSinceBytesMin: 1 });
  opened.store.put(putOf("k0", "2"));
  await opened.store.beforeStop();
  await opened.close();
  expect(await framesOfDelta()).toEqual([]);
});

test("on a full disk the delta is given up with a log line, and the checkpoint stays", async () => {
  const opened = await withCheckpoint();
  fs.inject({ operation: "write", code: "ENOSPC", pathPart: ".index" });
  opened.store.put(putOf("a", LARGE));
  await until(() => hasLine("failed to extend the checkpoint"));
  await opened.close();
  const again = await open(opened.disk, { sinceBytesMin: NEVER });
  expect([hasLine("can't use"), again.store.stat().keys]).toEqual([false, 21]);
  await again.close();
});
