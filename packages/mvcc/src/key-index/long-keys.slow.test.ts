import { Readable } from "node:stream";
import { MemoryDisk } from "@kvorum/backends";
import { MemoryFileSystem } from "@kvorum/base";
import { afterEach, expect, test, vi } from "vitest";
import { LeasedKeys } from "../lease/leased-keys.ts";
import { limits } from "../limits.ts";
import { RecordSizes } from "../record/record-sizes.ts";
import { EntryWriter } from "../recovery/checkpoint/entry-codec.ts";
import { limits as checkpointLimits } from "../recovery/checkpoint/limits.ts";
import { type LoadedCheckpoint, loadCheckpoint } from "../recovery/checkpoint/load-checkpoint.ts";
import { PayloadReader } from "../recovery/checkpoint/payload.ts";
import { TombstoneLog } from "../recovery/checkpoint/tombstone-log.ts";
import { writeCheckpoint } from "../recovery/checkpoint/write-checkpoint.ts";
import { openStore } from "../testing/open-store.ts";
import { deleteOf, putOf } from "../testing/requests.ts";
import { SelectorIndex } from "../watch/selector-index.ts";
import type { Selector } from "../watch/watcher.ts";
import { KeyLeaf } from "./packed/key-leaf.ts";
import { KeyTree } from "./packed/key-tree.ts";
import { TreeFiller } from "./packed/tree-filler.ts";
import { TreeIndex } from "./tree-index.ts";

/**
 * Work that is bounded in keys must also be bounded where keys, or their revision lists, are long.
 */

afterEach(() => vi.restoreAllMocks());

/** Each key is created and deleted `generations` times. */
function churned({ keys, generations }: Record<"keys" | "generations", number>) {
  const index = new TreeIndex();
  let revision = 1;
  for (let generation = 0; generation < generations; generation++) {
    for (let i = 0; i < keys; i++) {
      index.put(`k${i}`, ++revision, 0, 0n);
      index.tombstone(`k${i}`, ++revision, 0);
    }
  }
  return { index, revision };
}

test("a start does not hold a long key once for each of its records", async () => {
  const key = "k".repeat(100_000);
  const disk = new MemoryDisk();
  const before = await openStore({ disk });
  for (let i = 0; i < 400; i++) before.store.put(putOf(key, "v"));
  await before.close();
  const change = vi.spyOn(TreeIndex.prototype, "change");
  const { store, close } = await openStore({ disk });
  // The first block makes the index, and each further one changes it.
  expect(change).toHaveBeenCalledTimes(
    Math.floor((400 * key.length) / limits.restoreBlockKeyBytes),
  );
  expect(store.stat()).toMatchObject({ keys: 1, currentRevision: 401 });
  await close();
});

test("a slice of a checkpoint ends early among long revision lists", async () => {
  const { index, revision } = churned({ keys: 100, generations: 1_000 });
  const write = vi.spyOn(EntryWriter.prototype, "write");
  const keysOfSlices: number[] = [];
  const slice = async (work: () => void) => {
    write.mockClear();
    work();
    keysOfSlices.push(write.mock.calls.length);
    return true;
  };
  const place = { fs: new MemoryFileSystem(), path: "/checkpoint-db" };
  const header = { version: 1, revision, compactRevision: -1 } as const;
  await writeCheckpoint(place, { index, sizes: new RecordSizes(), header, slice });
  // A generation takes at least eight bytes.
  expect(Math.max(...keysOfSlices)).toBeLessThanOrEqual(checkpointLimits.sliceBytes / 8_000 + 1);
  expect(keysOfSlices.reduce((sum, keys) => sum + keys)).toBe(100);
});

test("a step through the tombstones that a compaction will drop ends early, too", () => {
  const { index, revision } = churned({ keys: 100, generations: 1_000 });
  const steps = [...index.deadTombstones({ above: 0, at: revision + 1 })];
  expect(Math.max(...steps.map((some) => some.length))).toBeLessThanOrEqual(5_000);
  expect(new Set(steps.flat().map(({ main }) => main)).size).toBe(100_000);
});

/** Keys of 10 kB, in ascending order. */
const LONG_KEYS = Array.from({ length: 1_000 }, (_, i) => `${1_000 + i}`.padEnd(10_000, "x"));

test("a step through long deleted keys ends early, too", () => {
  const index = new TreeIndex();
  for (const [i, key] of LONG_KEYS.entries()) {
    index.put(key, 2 * i + 2, 0, 0n);
    index.tombstone(key, 2 * i + 3, 0);
  }
  const steps = [...index.deadTombstones({ above: 0, at: 10_000 })];
  expect(Math.max(...steps.map((some) => some.length))).toBeLessThan(200);
  expect(steps.flat()).toHaveLength(LONG_KEYS.length);
});

test("the keys of a lease become strings as they are deleted, not all before", () => {
  const leased = new LeasedKeys();
  for (const key of LONG_KEYS) leased.add(7n, key);
  leased.add(8n, "other");
  const keyAt = vi.spyOn(KeyLeaf.prototype, "keyAt");
  const deleted: string[] = [];
  for (const key of leased.of(7n)) {
    if (deleted.length === 0) expect(keyAt.mock.calls.length).toBeLessThan(100);
    leased.delete(7n, key);
    deleted.push(key);
  }
  expect(deleted.join() === LONG_KEYS.join()).toBe(true);
  expect([...leased.of(7n), ...leased.of(8n)]).toEqual(["other"]);
});

test("a deletion of long keys keeps few events that nobody watches", async () => {
  const notify = vi.fn();
  const watchSink = {
    isWatched: true,
    createdWatchers: 0,
    *prepare() {},
    wants: () => false,
    notify,
    passed() {},
    reset() {},
  };
  const { store, close } = await openStore({ store: { watchSink } });
  for (const key of LONG_KEYS) store.put(putOf(key, "v"));
  store.deleteRange(deleteOf({ key: "1", rangeEnd: "2" }));
  const [{ events, isPartial }] = notify.mock.lastCall!;
  expect([events.length, isPartial]).toEqual([838, true]);
  await close();
});

test("a start makes no strings of the keys in the notes before it needs them", async () => {
  const place = { fs: new MemoryFileSystem(), path: "/checkpoint-db" };
  const header = { version: 1, revision: 1, compactRevision: -1 } as const;
  const source = { index: new TreeIndex(), sizes: new RecordSizes(), header };
  const slice = async (work: () => void) => {
    work();
    return true;
  };
  await writeCheckpoint(place, { ...source, slice });
  const noted = LONG_KEYS.map((key, sub) => ({ key, main: 5, sub }));
  const notes = new TombstoneLog(place, header, 0);
  await notes.write(6, Readable.from([noted]));
  await notes.close();
  const text = vi.spyOn(PayloadReader.prototype, "text");
  const loaded = (await loadCheckpoint(place, 6, new RecordSizes())) as LoadedCheckpoint;
  expect(text).not.toHaveBeenCalled();
  expect(loaded.tombstones.map(({ key }) => key).join() === LONG_KEYS.join()).toBe(true);
});

test("a loaded index has no more leaves of long keys than a running one", () => {
  const append = vi.spyOn(KeyTree.prototype, "append");
  const filler = new TreeFiller();
  for (let i = 10; i < 42; i++) {
    filler.characters.addText(`${i}`.padEnd(300_000, "x"));
    filler.endKey(i);
  }
  expect(filler.end().get("41".padEnd(300_000, "x"))).toBe(41);
  expect(append).toHaveBeenCalledTimes(4);
});

test("watched keys too long for V8 to hash are distinguished, without being keys of a Map", () => {
  const keys = ["a", "b", "c"].map((last) => last.padStart(17_000, "x"));
  const index = new SelectorIndex();
  const set = vi.spyOn(Map.prototype, "set");
  const [first, second] = keys.slice(0, 2).map((key) => index.acquire(key, undefined));
  const lengths = set.mock.calls.map(([key]) => String(key).length);
  set.mockRestore();
  expect(Math.max(...lengths)).toBeLessThan(16_384);
  index.release(first!);
  const found: Selector[] = [];
  for (const key of keys) index.match(key, found);
  expect(found).toEqual([second]);
});
