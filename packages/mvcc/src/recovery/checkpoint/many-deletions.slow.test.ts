import { MemoryDisk } from "@kvorum/backends";
import { MemoryFileSystem } from "@kvorum/base";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { RecordSizes } from "../../record/record-sizes.ts";
import { filledIndex } from "../../testing/filled-index.ts";
import { type OpenedStore, openStore } from "../../testing/open-store.ts";
import { deleteOf, putOf } from "../../testing/requests.ts";
import { Restorer } from "../restorer.ts";
import { FORMAT_VERSION } from "./checkpoint-location.ts";
import { limits } from "./limits.ts";

test("a start takes more noted tombstones than can be sorted at once", () => {
  const keys = Array.from({ length: 2 ** 20 + 2 }, (_, i) => String(1e7 + i));
  const index = filledIndex(keys.map((key, i) => [key, 2 + i]));
  const revision = 1 + keys.length;
  const restorer = new Restorer(new RecordSizes(), {
    index,
    someKeys: [],
    engineRevision: 0,
    sizeBytes: 0,
    tombstonesEnd: 0,
    header: { version: FORMAT_VERSION, revision, compactRevision: -1 },
    tombstones: keys.slice(1).map((key, sub) => ({ key, main: revision + 1, sub })),
    delta: { frames: [], position: 0, revision },
  });
  restorer.end();
  expect(index.liveKeys).toBe(1);
  expect(index.isLive(keys[0]!)).toBe(true);
});

const KEY_BYTES = 1_000;
const KEYS = Math.ceil(limits.notesBytesMin / KEY_BYTES);
let fs: MemoryFileSystem;
let lines: string[];
let opened: OpenedStore | undefined;

beforeEach(() => {
  fs = new MemoryFileSystem();
  lines = [];
});
afterEach(async () => {
  await opened?.close();
  opened = undefined;
});

const count = (text: string) => lines.filter((line) => line.includes(text)).length;

/** A store with a checkpoint whose keys are then deleted, which puts too little for the next one. */
async function deleteAll(checkIntervalMs: number, beforeCompaction = () => {}) {
  const checkpoints = { fs, path: "/checkpoint", checkIntervalMs, stopSinceBytesMin: 1e9 };
  const open = (disk: MemoryDisk, sinceBytesMin: number, everyMs = checkIntervalMs) =>
    openStore({
      disk,
      store: {
        log: (message) => void lines.push(message),
        checkpoints: { ...checkpoints, sinceBytesMin, checkIntervalMs: everyMs },
        compactionSleepMs: 0,
      },
    });
  const first = await open(new MemoryDisk(), 1, 1);
  for (let i = 0; i < KEYS; i++) first.store.put(putOf(`k${i}`.padEnd(KEY_BYTES), ""));
  await vi.waitUntil(() => count("wrote a checkpoint") === 1);
  await first.close();
  lines = [];
  opened = await open(first.disk, 1e9);
  const { store } = opened;
  store.deleteRange(deleteOf({ key: "k", rangeEnd: "l" }));
  store.put(putOf("last", ""));
  beforeCompaction();
  await store.compact(store.currentRevision).done;
  return store;
}

test("long notes bring a new checkpoint", async () => {
  await deleteAll(1);
  await vi.waitUntil(() => count("wrote a checkpoint") === 1);
  expect((await fs.stat("/checkpoint.index"))!.sizeBytes).toBeLessThan(KEY_BYTES);
});

test("and so at an orderly stop", async () => {
  const store = await deleteAll(1e6);
  await store.beforeStop();
  expect(count("wrote a checkpoint")).toBe(1);
});

test("one that fails is not tried again for the same notes", async () => {
  await deleteAll(1, () => void vi.spyOn(fs, "rename").mockRejectedValue(new Error("disk")));
  await vi.waitUntil(() => count("failed to write") > 0);
  await new Promise((resolve) => setTimeout(resolve, 200));
  expect(count("failed to write")).toBe(1);
});
