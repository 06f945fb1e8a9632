import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { collectNow } from "../conformance/context.js";
import { revisionKey } from "../conformance/model.js";
import { SQLITE_JOURNAL_BYTES } from "../limits.js";
import type { DefragmentProgress, Op } from "../port.js";
import { engine } from "./engine.js";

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

test("free pages before the used ones are given back, with a short journal meanwhile", async () => {
  const own = mkdtempSync(join(directory, "holes-"));
  const puts = Array.from(
    { length: 10_000 },
    (_, i): Op => ({ bucket: "key", key: revisionKey(i, 0), value: Buffer.alloc(9_000, i) }),
  );
  const filling = await engine.open({ directory: own });
  await filling.commit(puts);
  await filling.commit(puts.slice(0, puts.length / 2).map((op) => ({ ...op, value: undefined })));
  await filling.close();

  const store = await engine.open({ directory: own });
  const before = store.stat();
  const journalBytes: number[] = [];
  await store.defragment(() => journalBytes.push(statSync(join(own, "data.sqlite-wal")).size));
  expect(before.sizeBytes).toBeGreaterThan(1.5 * before.sizeInUseBytes);
  expect(statSync(join(own, "data.sqlite")).size).toBeLessThanOrEqual(before.sizeInUseBytes);
  expect(Math.max(...journalBytes)).toBeLessThan(SQLITE_JOURNAL_BYTES);
  expect(await collectNow(store, "key")).toHaveLength(puts.length / 2);
  await store.close();
});
