import { setTimeout as delay } from "node:timers/promises";
import { crc32c } from "@kvorum/base/checksum";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { Pins } from "../pins.ts";
import { BatchCursor } from "../record/batch-cursor.ts";
import { encodeRevisionKey } from "../record/revision-key.ts";
import { type OpenedStore, openStore } from "../testing/open-store.ts";
import { deleteOf, putOf } from "../testing/requests.ts";
import { CrcGatherer } from "./revision-hasher.ts";

let opened: OpenedStore;
beforeEach(async () => {
  opened = await openStore({ store: { hashesCompactions: true } });
});
afterEach(() => opened.close());

const hashes = async (revision: number) => {
  const { hash, compactRevision } = await opened.store.hashKv(revision);
  return [hash, compactRevision];
};

test("a caller is told how far the hash has come, and may end it", async () => {
  for (let i = 0; i < 500; i++) opened.store.put(putOf(`k${i}`, "v".repeat(10_000)));
  const shares: number[] = [];
  const onProgress = (readBytes: number, totalBytes: number) => {
    shares.push(readBytes / totalBytes);
    if (readBytes > totalBytes / 2) throw new Error("enough");
  };
  await expect(opened.store.hashKv(0, { cancelled: false, onProgress })).rejects.toThrow("enough");
  expect([shares[0], shares.at(-1)! < 1]).toEqual([0, true]);
});

test.each(["hashKv", "hash"] as const)("%s gives the memory of its batches back", async (name) => {
  for (let i = 0; i < 500; i++) opened.store.put(putOf(`k${i}`, "v".repeat(10_000)));
  const recycle = vi.spyOn(BatchCursor.prototype, "recycle");
  onTestFinished(() => recycle.mockRestore());
  await (name === "hashKv" ? opened.store.hashKv(0) : opened.store.hash());
  expect(recycle.mock.calls.length).toBeGreaterThanOrEqual(4);
});

test("a store that closes does not wait for the rest of a hash", async () => {
  for (let i = 0; i < 500; i++) opened.store.put(putOf(`k${i}`, "v".repeat(10_000)));
  let closed: Promise<void> | undefined;
  const onProgress = () => {
    closed ??= opened.store.close();
  };
  await expect(opened.store.hashKv(0, { cancelled: false, onProgress })).rejects.toThrow(
    "timed out",
  );
  await closed;
});

test("a closing store does not wait for a hash that a compaction waits for", async () => {
  const { store, backend } = opened;
  for (let i = 0; i < 6; i++) store.put(putOf("k", `${i}`));
  await opened.buffered.flush();
  const view = backend.view.bind(backend);
  const waits = vi.spyOn(Pins.prototype, "released");
  onTestFinished(() => waits.mockRestore());
  const isClosing = () => waits.mock.contexts.some((pins) => (pins as Pins).isClosing);
  vi.spyOn(backend, "view").mockImplementationOnce(() => vi.waitUntil(isClosing).then(view));
  const hashed = expect(store.hashKv(3)).rejects.toThrow("timed out");
  store.compact(6).done.catch(() => {});
  await expect.poll(() => waits).toHaveBeenCalledWith(6);
  await Promise.all([store.close(), hashed]);
});

test("a compaction that is hurried ends the hashes that it waits for, and no others", async () => {
  const { store } = opened;
  for (let i = 0; i < 6; i++) store.put(putOf("k", `${i}`));
  const hashes = Promise.allSettled([store.hashKv(3), store.hashKv(5)]);
  const { done } = store.compact(5);
  store.expediteCompaction();
  const [older, needed] = await hashes;
  expect(older).toMatchObject({ reason: { message: expect.stringContaining("compacted") } });
  expect(needed.status).toBe("fulfilled");
  await done;
});

test("a compaction goes on without its hash if that can't be read for a moment", async () => {
  const { store, backend } = opened;
  for (let i = 0; i < 6; i++) store.put(putOf("k", `${i}`));
  await opened.buffered.flush();
  const failure = Object.assign(new Error("EMFILE"), { code: "IO" });
  vi.spyOn(backend, "view").mockRejectedValueOnce(failure);
  await store.compact(7).done;
  expect([store.counters.compactedRecords, store.compactionHashes()]).toEqual([5, []]);
});

test("CRC-32C of etcd's check text", () => {
  const gather = new CrcGatherer();
  for (const digit of "123456789") gather.add(Buffer.from(digit));
  expect(gather.digest()).toBe(3808858755);
});

test("pieces larger than what is gathered count in their place", () => {
  const pieces = [1, 70_000, 5, 65_530, 65_536, 1].map((length, i) => Buffer.alloc(length, i));
  const gather = new CrcGatherer();
  for (const piece of pieces) gather.add(piece);
  expect(gather.digest()).toBe(crc32c(Buffer.concat(pieces)));
});

describe("HashKV", () => {
  test("is etcd's for two puts", async () => {
    opened.store.put(putOf("foo", "bar"));
    opened.store.put(putOf("foo2", "bar"));
    const expected = { hash: 3292633804, compactRevision: -1, hashRevision: 3, currentRevision: 3 };
    expect(await opened.store.hashKv(0)).toEqual(expected);
    expect(await opened.store.hashKv(3)).toEqual(expected);
    opened.store.put(putOf("foo3", "bar"));
    expect((await opened.store.hashKv(3)).hash).toBe(3292633804);
    expect((await opened.store.hashKv(4)).hash).not.toBe(3292633804);
  });

  test("refuses the future and the compacted; a negative revision counts nothing", async () => {
    const { store } = opened;
    for (let i = 0; i < 5; i++) store.put(putOf("a", `${i}`));
    await expect(store.hashKv(7)).rejects.toThrow("future revision");
    expect(await hashes(-3)).toEqual([crc32c(Buffer.from("key")), -1]);
    await store.compact(4).done;
    await expect(store.hashKv(3)).rejects.toThrow("has been compacted");
  });

  test("of revision 0 is that of the current one, also after a compaction at 0", async () => {
    const { store } = opened;
    store.put(putOf("foo", "bar"));
    await store.compact(0).done;
    store.put(putOf("foo2", "bar"));
    expect(await store.hashKv(0)).toMatchObject({ hash: 3292633804, hashRevision: 3 });
  });

  test("does not depend on whether members have compacted", async () => {
    const { store } = opened;
    for (let i = 0; i < 5; i++) store.put(putOf(`k${i % 2}`, `${i}`));
    store.deleteRange(deleteOf({ key: "k0" }));
    const { done } = store.compact(7);
    const running = await hashes(0);
    await done;
    await opened.close();
    opened = await openStore({ disk: opened.disk });
    expect(await hashes(0)).toEqual(running);
    // Revision 7 is a tombstone: the record is stored, and not counted.
    expect(running).toEqual([
      crc32c(
        Buffer.concat([
          Buffer.from("key"),
          encodeRevisionKey(5, 0),
          opened.store.keyValueAt("k1", 7)!,
        ]),
      ),
      7,
    ]);
  });

  test("serves a compacted revision from the hashes of the newest ten compactions", async () => {
    const { store } = opened;
    const before = new Map<number, unknown>();
    for (let i = 0; i < 12; i++) {
      store.put(putOf(`k${i % 3}`, `${i}`));
      store.put(putOf(`l${i % 4}`, `${i}`));
      before.set(store.currentRevision, await hashes(store.currentRevision));
      await store.compact(store.currentRevision).done;
    }
    const revisions = [...before.keys()];
    for (const revision of revisions.slice(2)) {
      expect(await hashes(revision)).toEqual(before.get(revision));
    }
    await expect(store.hashKv(revisions[1]!)).rejects.toThrow("compacted");
    expect(store.compactionHashes().map(({ revision }) => revision)).toEqual(revisions.slice(2));
  });
});

test("the hash of everything leaves out what belongs to the member", async () => {
  const { store, buffered } = opened;
  store.put(putOf("a", "1"));
  const { hash, revision } = await store.hash();
  expect(revision).toBe(2);
  buffered.put("meta", Buffer.from("term"), Buffer.from("5"));
  buffered.put("meta", Buffer.from("consistent_index"), Buffer.from("5"));
  expect((await store.hash()).hash).toBe(hash);
  buffered.put("meta", Buffer.from("confState"), Buffer.from("{}"));
  expect((await store.hash()).hash).not.toBe(hash);
});

test("a compaction does not overtake a hash whose view comes late", async () => {
  const late = await openStore();
  onTestFinished(() => late.close());
  for (let i = 0; i < 6; i++) late.store.put(putOf("k", `${i}`));
  await late.buffered.flush();
  const undisturbed = await late.store.hashKv(7);
  const view = late.backend.view.bind(late.backend);
  vi.spyOn(late.backend, "view").mockImplementationOnce(() => delay(200).then(view));
  const hashed = late.store.hashKv(7);
  late.store.compact(5);
  expect(await hashed).toEqual(undisturbed);
  await late.store.compactionsDone();
});
