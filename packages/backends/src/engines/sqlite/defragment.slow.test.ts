import { cpSync, statSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { collectNow, revisionKey } from "@kvorum/conformance";
import { expect, test } from "vitest";
import type { DefragmentProgress, Op } from "../../port/port.ts";
import { engine } from "./engine.ts";
import { SQLITE_VACUUM_WAL_BYTES_MAX, SQLITE_WAL_BYTES } from "./limits.ts";

const directory = scratchDirectory("sqlite-defragment");

test("closing the store ends a defragmentation after the step under way", async () => {
  const put = (number: number): Op => {
    return { bucket: "key", key: revisionKey(number, 0), value: Buffer.alloc(4_000, number) };
  };
  const puts = Array.from({ length: 2_000 }, (_, i) => put(i));
  const store = await engine.open({ directory });
  await store.commit(puts);
  await store.commit(puts.slice(100).map((op) => ({ ...op, value: undefined })));
  const steps: DefragmentProgress[] = [];
  let closed: Promise<void> | undefined;
  const defragmentation = store.defragment((step) => {
    steps.push(step);
    if (steps.length === 2) closed = store.close();
  });
  await expect(defragmentation).rejects.toMatchObject({ code: "CLOSED" });
  await closed;
  expect(steps).toHaveLength(2);
  expect(steps[1]!.doneBytes).toBeGreaterThan(0);
  expect(steps[1]!.doneBytes).toBeLessThan(steps[1]!.totalBytes);

  const again = await engine.open({ directory });
  expect(await collectNow(again, "key")).toHaveLength(100);
  await again.defragment(() => {});
  const { sizeBytes, sizeInUseBytes } = again.stat();
  expect(sizeBytes).toBe(sizeInUseBytes);
  await again.close();
});

const RECORDS = 10_000;

/** The directory of a closed store, of whose file the first half is free. */
async function writeHalfFree(records: number): Promise<string> {
  const own = scratchDirectory("holes");
  const puts = Array.from(
    { length: records },
    (_, i): Op => ({ bucket: "key", key: revisionKey(i, 0), value: Buffer.alloc(9_000, i) }),
  );
  const filling = await engine.open({ directory: own });
  await filling.commit(puts);
  await filling.commit(puts.slice(0, records / 2).map((op) => ({ ...op, value: undefined })));
  await filling.close();
  return own;
}

const written = new Map<number, string>();

/** Opens a copy of such a store. Its journal is empty. */
async function halfFree(records = RECORDS) {
  if (!written.has(records)) written.set(records, await writeHalfFree(records));
  const own = scratchDirectory("copy");
  cpSync(written.get(records)!, own, { recursive: true });
  const sizeOf = (suffix: string): number => statSync(join(own, `data.sqlite${suffix}`)).size;
  return { store: await engine.open({ directory: own }), sizeOf };
}

test("free pages before the used ones are given back, with a short journal meanwhile", async () => {
  const { store, sizeOf } = await halfFree();
  const before = store.stat();
  const journalBytes: number[] = [];
  await store.defragment(() => journalBytes.push(sizeOf("-wal")));
  expect(before.sizeBytes).toBeGreaterThan(1.5 * before.sizeInUseBytes);
  expect(sizeOf("")).toBeLessThanOrEqual(before.sizeInUseBytes);
  expect(Math.max(...journalBytes)).toBeLessThan(SQLITE_WAL_BYTES);
  expect(await collectNow(store, "key")).toHaveLength(RECORDS / 2);
  await store.close();
});

test("a defragmentation waits for a view that keeps the journal from being emptied", async () => {
  const { store, sizeOf } = await halfFree();
  const before = store.stat();
  const view = await store.view();
  const defragmentation = store.defragment(() => {});
  await expect.poll(() => sizeOf("-wal")).toBeGreaterThan(SQLITE_VACUUM_WAL_BYTES_MAX);
  // Each lets a further step go first, if one comes.
  const op: Op = { bucket: "meta", key: Buffer.from("k"), value: Buffer.from("v") };
  for (let i = 0; i < 20; i++) await store.commit([op]);
  expect(sizeOf("-wal")).toBeLessThan(1.2 * SQLITE_VACUUM_WAL_BYTES_MAX);
  await view.close();
  await defragmentation;
  expect(sizeOf("")).toBeLessThanOrEqual(before.sizeInUseBytes);
  await store.close();
});

test("the caller can end a defragmentation's wait for a view", async () => {
  const { store } = await halfFree();
  const view = await store.view();
  let before = -1;
  const endWhenWaiting = ({ doneBytes }: { doneBytes: number }): void => {
    if (doneBytes === before) throw new Error("enough");
    before = doneBytes;
  };
  await expect(store.defragment(endWhenWaiting)).rejects.toThrow("enough");
  await view.close();
  await store.close();
});

test("space that is freed while a view is open is reclaimed after it closes, without a write", async () => {
  const { store, sizeOf } = await halfFree(RECORDS / 10);
  const before = store.stat();
  const view = await store.view();
  await store.defragment(() => {});
  expect(sizeOf("")).toBeGreaterThan(before.sizeInUseBytes);
  // Who reads in between holds the journal, too.
  store.get("key", revisionKey(0, 0));
  await view.close();
  await expect.poll(() => store.stat().sizeBytes).toBeLessThanOrEqual(before.sizeInUseBytes);
  expect(sizeOf("") + sizeOf("-wal")).toBeLessThanOrEqual(before.sizeInUseBytes);
  await store.close();
});

test.each([100, 1_000])("half-empty pages of %d-byte values are repacked", async (valueBytes) => {
  const store = await engine.open({ directory: scratchDirectory("sparse") });
  const puts = Array.from(
    { length: 3_000_000 / valueBytes },
    (_, i): Op => ({ bucket: "key", key: revisionKey(i, 0), value: Buffer.alloc(valueBytes, i) }),
  );
  await store.commit(puts);
  const fullBytes = store.stat().sizeInUseBytes;
  await store.commit(puts.filter((_, i) => i % 2).map((op) => ({ ...op, value: undefined })));
  const records = await collectNow(store, "key");
  await store.defragment(() => {});
  expect(store.stat().sizeBytes).toBeLessThan(0.6 * fullBytes);
  expect(await collectNow(store, "key")).toEqual(records);
  await store.close();
});
