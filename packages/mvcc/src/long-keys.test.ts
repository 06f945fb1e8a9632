import { MemoryDisk } from "@kvorum/backends";
import { MemoryFileSystem } from "@kvorum/base";
import { afterEach, expect, test, vi } from "vitest";
import { EntryWriter } from "./checkpoint/entry-codec.js";
import { limits as checkpointLimits } from "./checkpoint/limits.js";
import { writeCheckpoint } from "./checkpoint/write-checkpoint.js";
import { limits } from "./limits.js";
import { RecordSizes } from "./record-sizes.js";
import { openStore } from "./testing/open-store.js";
import { putOf } from "./testing/requests.js";
import { TreeIndex } from "./tree-index.js";
import { SelectorIndex } from "./watch/selector-index.js";
import type { Selector } from "./watch/watcher.js";

/** Work that is bounded in keys must also be bounded where keys, or their histories, are long. */

afterEach(() => vi.restoreAllMocks());

/** Each key is created and deleted `lives` times. */
function churned({ keys, lives }: Record<"keys" | "lives", number>) {
  const index = new TreeIndex();
  let revision = 1;
  for (let life = 0; life < lives; life++) {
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

test("a slice of a checkpoint ends early among long histories", async () => {
  const { index, revision } = churned({ keys: 100, lives: 1_000 });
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
  // A life takes at least eight bytes.
  expect(Math.max(...keysOfSlices)).toBeLessThanOrEqual(checkpointLimits.sliceBytes / 8_000 + 1);
  expect(keysOfSlices.reduce((sum, keys) => sum + keys)).toBe(100);
});

test("so does a step through the tombstones that a compaction will forget", () => {
  const { index, revision } = churned({ keys: 100, lives: 1_000 });
  const steps = [...index.deadTombstones({ above: 0, at: revision + 1 })];
  expect(Math.max(...steps.map((some) => some.length))).toBeLessThanOrEqual(5_000);
  expect(new Set(steps.flat().map(({ main }) => main)).size).toBe(100_000);
});

test("watched keys too long for V8 to hash are told apart, and are no keys of a map", () => {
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
