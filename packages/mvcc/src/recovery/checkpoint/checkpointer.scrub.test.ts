import {
  BackendError,
  createMemoryEngine,
  type MemoryDisk,
  type Op,
  type ScanBatch,
  type View,
} from "@kvorum/backends";
import { CONSISTENT_INDEX_KEY } from "@kvorum/backends/digest";
import { MemoryFileSystem } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { beforeEach, expect, test } from "vitest";
import { encodeRevisionKey, revisionKeyMain } from "../../record/revision-key.ts";
import { openStore } from "../../testing/open-store.ts";
import { putOf } from "../../testing/requests.ts";
import { FINISHED_COMPACT_KEY } from "../restore.ts";
import { scrubStore } from "../scrub-store.ts";

const UNPACED = { clock: nodeClock, pauseFactor: () => 0, isStopped: () => false };

const PATH = "/checkpoint-db";
let fs: MemoryFileSystem;
let disk: MemoryDisk;

/** Twenty keys, each put twice, with a checkpoint. */
beforeEach(async () => {
  fs = new MemoryFileSystem();
  const checkpoints = { fs, path: PATH, sinceBytesMin: 1, checkIntervalMs: 1 };
  const opened = await openStore({ store: { checkpoints } });
  for (let i = 0; i < 40; i++) opened.store.put(putOf(`k${i % 20}`, "1"));
  await expect.poll(() => fs.list("/")).toContain("checkpoint-db.index");
  await opened.close();
  disk = opened.disk;
});

/** Changes the engine behind the store's back. */
async function commit(...ops: Op[]): Promise<void> {
  const backend = await createMemoryEngine({ disk }).open({ directory: "/store" });
  await backend.commit(ops);
  await backend.close();
}

const lose = (main: number): Op => ({
  bucket: "key",
  key: encodeRevisionKey(main, 0),
  value: undefined,
});

async function expectLossAfterStart(what = "has lost 1 of the records"): Promise<void> {
  const told: string[] = [];
  const checkpoints = {
    fs,
    path: PATH,
    onCorruption: (error: unknown) => told.push(String(error)),
  };
  const opened = await openStore({ disk, store: { checkpoints } });
  await expect.poll(() => told).toEqual([expect.stringContaining(what)]);
  await opened.close();
}

test("a lost record is found in the background, and then by each start", async () => {
  await commit(lose(7));
  await expectLossAfterStart();
  const opening = openStore({ disk, store: { checkpoints: { fs, path: PATH } } });
  await expect(opening).rejects.toThrow('lost a write to bucket "key"');
});

test("a store without a digest is compared with its checkpoint before it gets one", async () => {
  await commit(lose(7), { bucket: "meta", key: CONSISTENT_INDEX_KEY, value: Buffer.alloc(8) });
  for (let start = 0; start < 2; start++) {
    const opening = openStore({ disk, store: { checkpoints: { fs, path: PATH } } });
    await expect(opening).rejects.toThrow("has lost 1 of the records");
  }
});

test("also below a compaction that the start resumes", async () => {
  const opened = await openStore({ disk, store: { checkpoints: { fs, path: PATH } } });
  await opened.store.compact(23).done;
  opened.buffered.delete("meta", FINISHED_COMPACT_KEY);
  await opened.close();
  await commit(lose(7));
  await expectLossAfterStart();
});

test("a record of another size is found in the background", async () => {
  await commit({ ...lose(7), value: Buffer.from("another") });
  await expectLossAfterStart("revision 7.0 has 24 bytes instead of");
});

test("a forgotten deletion behind the checkpoint fails the start", async () => {
  const opened = await openStore({ disk, store: { checkpoints: { fs, path: PATH } } });
  for (const value of ["1", "2"]) opened.store.put(putOf("later", value));
  const record = opened.buffered.get("key", lose(42).key)!;
  await opened.store.compact(43).done;
  await opened.close();
  await commit({ ...lose(42), value: record });
  const opening = openStore({ disk, store: { checkpoints: { fs, path: PATH } } });
  await expect(opening).rejects.toThrow('lost a write to bucket "key"');
});

test("a start amid a compaction's deletions uses the checkpoint, and counts what is left", async () => {
  const lines: unknown[] = [];
  const checkpoints = { fs, path: PATH, onCorruption: (error: unknown) => lines.push(error) };
  const log = (_: string, fields: unknown) => void lines.push(fields);
  const store = { checkpoints, compactionBatchLimit: 3, compactionSleepMs: 100 };
  const opened = await openStore({ disk, store, buffer: { commitOpsMax: 1 } });
  const closing = new Promise((resolve) =>
    opened.buffered.onCommitted(({ deletions }) => deletions > 0 && resolve(opened.close())),
  );
  opened.store.compact(41).done.catch(() => {});
  await closing;
  expect(opened.buffered.sizes.heldCount).toBeGreaterThan(20);
  const again = await openStore({ disk, store: { checkpoints, log } });
  expect(again.buffered.sizes.heldCount).toBe(opened.buffered.sizes.heldCount);
  await again.store.startCheckEnded();
  await again.store.compactionsDone();
  await scrubStore(again.buffered, UNPACED);
  expect(lines[0]).toHaveProperty("checkpoint-rev");
  expect(lines.filter((line) => line instanceof Error)).toEqual([]);
  await again.close();
});

test("a loss among the keys that a start samples fails it, and the checkpoint stays", async () => {
  await commit(lose(30), lose(31));
  const opening = openStore({ disk, store: { checkpoints: { fs, path: PATH } } });
  await expect(opening).rejects.toThrow("has lost a record of revision 30");
  expect(await fs.list("/")).toContain("checkpoint-db.index");
});

test("an engine that lacks the checkpoint's last revision but has later ones is no old copy", async () => {
  const opened = await openStore({ disk });
  opened.store.put(putOf("later", "1"));
  await opened.close();
  await commit(lose(41));
  const opening = openStore({ disk, store: { checkpoints: { fs, path: PATH } } });
  await expect(opening).rejects.toThrow("has lost a record of revision 41");
});

test("damage in what a start has not read is found in the background, past other errors", async () => {
  const damage = new BackendError("CORRUPT", "a record of data.mdb is damaged");
  const backend = await createMemoryEngine({ disk }).open({ directory: "/store" });
  const view = backend.view.bind(backend);
  backend.view = async () => {
    const whole = await view();
    const scan: View["scan"] = (bucket, range) => {
      const isOld = bucket === "key" && revisionKeyMain(range!.start!) < 5;
      return isOld ? damagedScan() : whole.scan(bucket, range);
    };
    return { scan, close: () => whole.close() };
  };
  let scans = 0;
  async function* damagedScan(): AsyncGenerator<ScanBatch> {
    yield* [];
    throw scans++ === 0 ? new BackendError("IO", "too many open files") : damage;
  }
  let tell = (_: unknown): void => {};
  const told = new Promise<unknown>((resolve) => {
    tell = resolve;
  });
  const checkpoints = {
    fs,
    path: PATH,
    onCorruption: tell,
    isCorruption: (error: unknown) => error === damage,
  };
  const opened = await openStore({ disk, buffer: { backend }, store: { checkpoints } });
  expect(opened.store.stat().keys).toBe(20);
  expect(await told).toBe(damage);
  // So the next start reads everything, and ends with it.
  expect(await fs.list("/")).toEqual([]);
  await opened.close();
});
