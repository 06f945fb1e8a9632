import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { collectNow } from "../conformance/context.js";
import { revisionKey } from "../conformance/model.js";
import type { DefragmentProgress, Op } from "../port.js";
import { openConnection } from "./connection.js";
import { defragment } from "./defragment.js";
import { engine } from "./engine.js";
import { SQLITE_VACUUM_WAL_BYTES_MAX, SQLITE_WAL_BYTES } from "./limits.js";

const directory = mkdtempSync(join(tmpdir(), "kvorum-sqlite-defragment-"));
afterAll(() => rmSync(directory, { recursive: true }));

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

/** A store with an empty journal, of whose file the first half is free, unless `freed`. */
async function halfFree(records = RECORDS, freed = records / 2) {
  const own = mkdtempSync(join(directory, "holes-"));
  const puts = Array.from(
    { length: records },
    (_, i): Op => ({ bucket: "key", key: revisionKey(i, 0), value: Buffer.alloc(9_000, i) }),
  );
  const filling = await engine.open({ directory: own });
  await filling.commit(puts);
  await filling.commit(puts.slice(0, freed).map((op) => ({ ...op, value: undefined })));
  await filling.close();
  const sizeOf = (suffix: string): number => statSync(join(own, `data.sqlite${suffix}`)).size;
  return { store: await engine.open({ directory: own }), sizeOf, file: join(own, "data.sqlite") };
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

test("it waits for a view that keeps the journal from being emptied", async () => {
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

test("its caller can end that wait", async () => {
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

test("what it frees beside a view is given back behind that, without a write", async () => {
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

test("much free space is sorted first, beside reads and commits", async () => {
  const { store, file } = await halfFree(18_000, 17_000);
  const usedPages = store.stat().sizeInUseBytes / 4_096;
  let isOver = false;
  const oneStep = store.defragment(({ doneBytes }) => {
    isOver = doneBytes > 0;
    if (isOver) throw new Error("enough");
  });
  const ended = expect(oneStep).rejects.toThrow("enough");
  while (!isOver) {
    const commit = store.commit([{ bucket: "meta", key: Buffer.from("k"), value: Buffer.of(1) }]);
    expect(store.get("key", revisionKey(17_999, 0))).toHaveLength(9_000);
    expect(await collectNow(store, "key")).toHaveLength(1_000);
    await commit;
  }
  await ended;
  await store.close();
  // The used pages at the end need places at the start, which SQLite lists last.
  const firstTrunk = readFileSync(file).readUInt32BE(32);
  expect(firstTrunk).toBeLessThan(usedPages);
  const connection = openConnection(file);
  expect(connection.pragma("integrity_check", { simple: true })).toBe("ok");
  connection.close();
});

test.each([
  { freeMib: 100, freedMibAStep: 0, sorts: 0 },
  { freeMib: 600, freedMibAStep: 0, sorts: 1 },
  { freeMib: 600, freedMibAStep: 1, sorts: 3 },
])("$freeMib MiB free, $freedMibAStep more a step: $sorts sorts", async (each) => {
  const stat = { sizeBytes: (1_000 + each.freeMib) << 20, sizeInUseBytes: 1_000 << 20 };
  let [sorts, steps] = [0, 0];
  const ask = async (work: string) => {
    if (work === "sort") return void (steps > 0 && sorts++);
    steps++;
    stat.sizeBytes -= 2 << 20;
    stat.sizeInUseBytes -= each.freedMibAStep << 20;
  };
  const pass = async () => {};
  // Another program keeps the journal long during the first step.
  const journalBytes = () => (steps === 0 ? 1e9 : 0);
  const host = { directory, stat: () => stat, journalBytes, ask };
  await defragment({ ...host, roomInJournal: pass, finish: pass }, pass);
  expect(sorts).toBe(each.sorts);
});
