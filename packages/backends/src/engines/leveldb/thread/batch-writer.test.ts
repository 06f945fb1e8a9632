import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { packOps } from "../../../shared/commit/packed-ops.ts";
import { storedKey } from "../key-codec.ts";
import { LEVELDB_HUGE_BATCH_BYTES, LEVELDB_HUGE_BATCH_COMMITS } from "../limits.ts";
import { openStore } from "../open-store.ts";
import { BatchWriter } from "./batch-writer.ts";

test("commits reuse one batch, which is cleared after each and dropped after huge ones", async () => {
  const directory = scratchDirectory("batch");
  const store = await openStore(directory);
  onTestFinished(async () => {
    await store.close();
  });
  const made = vi.spyOn(store, "batch");
  const writer = new BatchWriter(store, "plain");
  const put = (key: string, bytes: number): Promise<void> => {
    const op = { bucket: "meta", key: Buffer.from(key), value: Buffer.alloc(bytes) } as const;
    const { memory, length } = packOps([op]);
    return writer.write(memory.subarray(0, length), undefined);
  };
  const stored = (key: string): Buffer => storedKey("meta", Buffer.from(key));

  await put("a", 10);
  await store.del(stored("a"));
  await put("b", LEVELDB_HUGE_BATCH_BYTES);
  await put("b", 10);
  await put("b", LEVELDB_HUGE_BATCH_BYTES);
  for (let i = 0; i < LEVELDB_HUGE_BATCH_COMMITS; i++) await put("b", 10);
  expect(made).toHaveBeenCalledTimes(1);
  await put("c", 10);
  await put("c", 10);
  expect(made).toHaveBeenCalledTimes(2);
  expect(await store.keys().all()).toEqual([stored("b"), stored("c")]);
});

test("LevelDB is told to sync each commit", async () => {
  const batch = { _write: vi.fn(), _clear() {} };
  const store = { batch: () => batch } as unknown as Awaited<ReturnType<typeof openStore>>;
  const { memory, length } = packOps([]);
  await new BatchWriter(store, "plain").write(memory.subarray(0, length), undefined);
  expect(batch._write).toHaveBeenCalledExactlyOnceWith({ sync: true });
});
