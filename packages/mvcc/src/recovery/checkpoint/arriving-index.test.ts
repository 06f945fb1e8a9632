import { BUCKETS, MemoryDisk } from "@kvorum/backends";
import { bigintToBytes, MemoryFileSystem } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { MvccError } from "../../error.ts";
import { encodeRevisionKey } from "../../record/revision-key.ts";
import { FakeLeases, openStore } from "../../testing/open-store.ts";
import { deleteOf, putOf } from "../../testing/requests.ts";
import { SCHEDULED_COMPACT_KEY } from "../restore.ts";
import { ArrivingIndex } from "./arriving-index.ts";

const LEASE = 7n;

/** The disk of a store with a lease, and the index of its records as they come past. */
async function arrived(leases: readonly bigint[], { isCompacting = false } = {}) {
  const disk = new MemoryDisk();
  const known = new FakeLeases();
  known.grant(LEASE);
  const { store, buffered, backend, close } = await openStore({ disk, leases: known });
  for (const lease of leases) buffered.put("lease", bigintToBytes(lease), Buffer.alloc(1));
  for (let i = 0; i < 20; i++) store.put(putOf(`k${i}`, "1", i === 3 ? { lease: LEASE } : {}));
  store.deleteRange(deleteOf({ key: "k5" }));
  if (isCompacting) buffered.put("meta", SCHEDULED_COMPACT_KEY, encodeRevisionKey(22, 0));
  await buffered.flush();
  const view = await backend.view();
  const index = new ArrivingIndex();
  for (const bucket of BUCKETS) {
    for await (const batch of view.scan(bucket)) index.add(bucket, batch);
  }
  await view.close();
  await close();
  return { disk, index };
}

test("a store is opened without reading again the records that were indexed as they arrived", async () => {
  const place = { fs: new MemoryFileSystem(), path: "/checkpoint-db" };
  const { disk, index } = await arrived([LEASE]);
  expect(await index.write(place), "a small store has no checkpoint").toBe(false);
  expect(await index.write(place, 1)).toBe(true);
  const lines: unknown[] = [];
  const log = (_: string, fields: unknown) => void lines.push(fields);
  const leases = new FakeLeases();
  leases.grant(LEASE);
  const { store, close } = await openStore({ disk, leases, store: { log, checkpoints: place } });
  expect(lines).toEqual([{ "current-rev": 22, "checkpoint-rev": 22 }]);
  expect(store.stat().keys).toBe(19);
  expect(leases.keys.get(LEASE)).toEqual(new Set(["k3"]));
  await close();
});

test("arriving records need no second read even if their store was being compacted", async () => {
  const place = { fs: new MemoryFileSystem(), path: "/checkpoint-db" };
  const { disk, index } = await arrived([LEASE], { isCompacting: true });
  expect(await index.write(place, 1)).toBe(true);
  const lines: unknown[] = [];
  const log = (_: string, fields: unknown) => void lines.push(fields);
  const { store, close } = await openStore({ disk, store: { log, checkpoints: place } });
  await store.compactionsDone();
  expect(lines).toContainEqual({ "current-rev": 22, "checkpoint-rev": 22 });
  expect(lines).toContainEqual(expect.objectContaining({ "number-of-keys-compacted": 1 }));
  await close();
});

test("a signal ends the reading behind a checkpoint, which is not blamed for it", async () => {
  const checkpoints = { fs: new MemoryFileSystem(), path: "/checkpoint-db" };
  const { disk, index } = await arrived([LEASE]);
  await index.write(checkpoints, 1);
  const signal = AbortSignal.abort();
  const log = (message: string) => expect.fail(message);
  await expect(openStore({ disk, store: { log, checkpoints, signal } })).rejects.toBe(
    signal.reason,
  );
});

test("a key whose lease is not in the store is left to a start that reads all", async () => {
  const { disk, index } = await arrived([]);
  const checkpoints = { fs: new MemoryFileSystem(), path: "/checkpoint-db" };
  expect(await index.write(checkpoints, 1)).toBe(false);
  const log = vi.fn();
  await (await openStore({ disk, store: { log, checkpoints } })).close();
  expect(log).toHaveBeenCalledWith(expect.stringContaining("no checkpoint"), { key: "k3" });
});

test.each([
  ["value", encodeRevisionKey(30, 0), "\n\x7f"],
  ["main revision", encodeRevisionKey(4, 0), "\n\x02k9"],
  ["sub revision", encodeRevisionKey(30, 2 ** 31), "\n\x02k9"],
])("a damaged %s is refused, or leaves its store without a checkpoint", async (_, key, value) => {
  const damaged = { keys: [key], values: [Buffer.from(value)] };
  const { index } = await arrived([LEASE]);
  expect(() => index.add("key", damaged)).toThrow(MvccError);
  index.offer("key", damaged);
  expect(await index.write({ fs: new MemoryFileSystem(), path: "/checkpoint-db" }, 1)).toBe(false);
});
