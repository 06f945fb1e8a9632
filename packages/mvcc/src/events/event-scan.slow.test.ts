import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { testSeed } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { limits } from "../limits.ts";
import { encodeRevisionKey } from "../record/revision-key.ts";
import { type OpenedStore, openStore } from "../testing/open-store.ts";
import { op, plain, putOf, txnOf } from "../testing/requests.ts";

/** Sixteen make a read. */
const VALUE = "v".repeat(limits.eventReadBytesMax / 16);
const READS = 1 + 3 * limits.eventAheadReads;
const END = 2 + 16 * READS;

function writeManyRevisions({ store }: OpenedStore): void {
  while (store.currentRevision + 1 < END) store.put(putOf(`${store.currentRevision % 7}`, VALUE));
}

/** A store whose past events are in the engine alone; counts what is asked of that. */
async function restarted(write = writeManyRevisions) {
  const before = await openStore();
  write(before);
  await before.close();
  const timers = new Set<() => void>();
  const after = (delayMs: number, callback: () => void) => {
    if (delayMs !== limits.eventScanIdleMs) return nodeClock.after(delayMs, callback);
    timers.add(callback);
    return { clear: () => void timers.delete(callback) };
  };
  const opened = await openStore({ disk: before.disk, store: { clock: { ...nodeClock, after } } });
  onTestFinished(() => opened.close());
  // Records of this size are scanned only while they come from the disk.
  vi.spyOn(opened.buffered, "isCold", "get").mockReturnValue(true);
  const engine = { views: 0, openViews: 0, records: 0 };
  const open = opened.backend.view.bind(opened.backend);
  const view = vi.spyOn(opened.backend, "view").mockImplementation(async () => {
    engine.views++;
    engine.openViews++;
    const inner = await open();
    return {
      close: () => inner.close().then(() => void engine.openViews--),
      async *scan(bucket, range) {
        for await (const batch of inner.scan(bucket, range)) {
          engine.records += batch.keys.length;
          yield batch;
        }
      },
    };
  });
  const read = async (from: number, revisionsMax = 1_000) => {
    const { revisions, next } = await opened.store.pastEvents(from, revisionsMax);
    expect(revisions.map(({ events }) => plain(events[0]!.kv).mod)).toEqual(
      Array.from({ length: next - from }, (_, i) => from + i),
    );
    return next;
  };
  const loaded = () => vi.waitFor(() => expect(engine.openViews).toBe(0));
  return { opened, engine, view, timers, read, loaded };
}

test("a single read takes from the engine what it returns, and no more", async () => {
  const { engine, read, loaded } = await restarted();
  expect(await read(2)).toBe(18);
  expect(await read(100, 3)).toBe(103);
  await loaded();
  expect(engine).toMatchObject({ views: 2, records: 19 });
});

test("reads that follow one another share views, and scan each record once", async () => {
  const { engine, timers, read } = await restarted();
  for (let from = 2; from < END;) from = await read(from);
  expect(engine).toEqual({ views: 4, openViews: 0, records: END - 2 });
  expect(timers.size).toBe(0);
});

test("the engine prefetches one batch ahead of consecutive reads", async () => {
  const { engine, read, loaded } = await restarted();
  await read(await read(2));
  await loaded();
  expect(engine.records).toBe(16 * (1 + 2 * limits.eventAheadReads));
});

test("an error in scanning ahead fails the read that needs the records, and no other", async () => {
  const { view, read } = await restarted();
  let from = await read(2);
  const open = view.getMockImplementation()!;
  view.mockImplementationOnce(open).mockRejectedValueOnce(new Error("too many open files"));
  for (let i = 0; i < limits.eventAheadReads; i++) from = await read(from);
  await expect(read(from)).rejects.toThrow("too many open files");
  while (from < END) from = await read(from);
});

test("a record that is lost ahead is not passed over", async () => {
  const { opened, read } = await restarted();
  const key = encodeRevisionKey(END - 1, 0);
  await opened.backend.commit([{ bucket: "key", key, value: undefined }]);
  const readAll = async () => {
    for (let from = 2; from < END;) from = await read(from);
  };
  await expect(readAll()).rejects.toThrow(/has lost 1 of the records/);
});

test("a revision with more batches than a view gives comes whole", async () => {
  const count = 2 * limits.scanViewBatches + 1;
  const { opened } = await restarted(({ store }) => {
    const value = "v".repeat(2 ** 20);
    store.txn(txnOf(Array.from({ length: count }, (_, i) => op.put(putOf(`${i}`, value)))));
    store.put(putOf("after", ""));
  });
  const { revisions, next } = await opened.store.pastEvents(2, 1_000);
  expect(revisions.map(({ events }) => events.map(({ revision }) => revision.sub))).toEqual([
    Array.from({ length: count }, (_, sub) => sub),
  ]);
  expect(next).toBe(3);
});

test("a compaction between two reads takes nothing from the revisions it keeps", async () => {
  const { opened, read } = await restarted();
  let from = await read(await read(2));
  await opened.store.compact(from).done;
  while (from < END) from = await read(from);
  expect(from).toBe(END);
});

test("few scans are kept, and those that are followed stay among many others", async () => {
  const { engine, timers, read, loaded } = await restarted();
  const from = await read(await read(2));
  for (let other = 100; other < 120; other += 2) await read(other, 1);
  expect(timers.size).toBe(limits.eventScansMax);
  await loaded();
  const { views } = engine;
  await read(from);
  expect(engine.views).toBe(views);
});

test("a scan is dropped when nobody asks for it, and when the store closes", async () => {
  const { opened, engine, timers, read, loaded } = await restarted();
  const from = await read(await read(2));
  await loaded();
  for (const expire of timers) expire();
  timers.clear();
  const { views } = engine;
  const next = await read(from);
  expect(engine.views).toBe(views + 1);
  const late = read(next + 1);
  await opened.store.close();
  await late;
  expect(timers.size).toBe(0);
});

const seed = testSeed();

test(`readers at many places get all revisions, in order (KVORUM_SEED=${seed})`, async () => {
  const prng = createPrng(seed);
  const { read } = await restarted();
  const readFrom = async (start: number) => {
    let from = start;
    while (from < END) from = await read(from, 1 + prng.below(30));
    return from;
  };
  const starts = Array.from({ length: 5 }, () => 2 + 16 * prng.below(READS));
  expect(await Promise.all(starts.map(readFrom))).toEqual(Array(5).fill(END));
});
