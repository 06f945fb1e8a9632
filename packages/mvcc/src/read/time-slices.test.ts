import type { RawRangeResponse } from "@kvorum/api";
import { nodeClock } from "@kvorum/base/node";
import { expect, onTestFinished, test, vi } from "vitest";
import { openStore } from "../testing/open-store.ts";
import { listed, recordsOf, recordsOfAll } from "../testing/records-of.ts";
import { op, plain, putOf, rangeOf, txnOf } from "../testing/requests.ts";

const ALL = { key: "k", rangeEnd: "l" };
const SHARING = { cancelled: false, sharesTurns: true };

/** 500 keys in an engine that takes 0.05 ms for each; `turns` counts its reads in each turn. */
async function slowStore({ valueBytes = 10, hasOtherClients = true } = {}) {
  let nowMs = 0;
  const clock = { ...nodeClock, nowMs: () => nowMs };
  const { store, buffered, close } = await openStore({ store: { clock, valueCacheBytes: 0 } });
  onTestFinished(close);
  for (let i = 0; i < 500; i++) store.put(putOf(`k${(i * 7) % 500}`, `${i}`.padEnd(valueBytes)));
  await buffered.flush();
  const turns: number[] = [];
  let reads = 0;
  const read = buffered.engineRecord.bind(buffered);
  vi.spyOn(buffered, "engineRecord").mockImplementation((...revision) => {
    nowMs += 0.05;
    if (hasOtherClients) void store.range(rangeOf({ key: "absent" }));
    if (reads++ === 0) {
      queueMicrotask(() => {
        turns.push(reads);
        reads = 0;
      });
    }
    return read(...revision);
  });
  return { store, buffered, turns };
}

test("a page is read in short slices, at the revision at which it began", async () => {
  const { store, turns } = await slowStore();
  const page = store.range(rangeOf(ALL), SHARING);
  store.put(putOf("k99", "later"));
  const { kvs, revision } = await page;
  expect([recordsOf(kvs).length, revision, plain(recordsOf(kvs).at(-1)!).version]).toEqual([
    500, 501, 1,
  ]);
  expect(new Set(turns)).toEqual(new Set([10]));
});

test("a page is read at once for a reader that does not share", async () => {
  const { store } = await slowStore();
  expect(store.range(rangeOf(ALL), { cancelled: false })).toMatchObject({ count: 500 });
});

test("pages are read at once until another client writes", async () => {
  const { store } = await slowStore({ hasOtherClients: false });
  await store.range(rangeOf(ALL), SHARING);
  expect(store.range(rangeOf(ALL), SHARING)).toMatchObject({ count: 500 });
  store.put(putOf("other", ""));
  await expect(store.range(rangeOf(ALL), SHARING)).resolves.toMatchObject({ count: 500 });
});

test("a page that began in slices stays sliced when more reads arrive", async () => {
  const { store, turns } = await slowStore();
  const reader = { ...SHARING };
  const page = store.range(rangeOf(ALL), reader);
  reader.sharesTurns = false;
  await page;
  expect(Math.max(...turns)).toBe(10);
});

test.each([0, 1, 2, 3, 4])("slices change no response with sort target %i", async (sortTarget) => {
  const { store } = await slowStore();
  for (const sortOrder of [0, 1, 2]) {
    for (const more of [
      {},
      { limit: 33 },
      { keysOnly: true },
      { minModRevision: 99 },
      { countOnly: true },
    ]) {
      const request = rangeOf(ALL, { sortTarget, sortOrder, ...more });
      const whole = listed(await store.range(request));
      expect(listed(await store.range(request, SHARING))).toEqual(whole);
      const { responses } = await store.readTxn(txnOf([op.range(request)]), SHARING);
      expect((responses as RawRangeResponse[]).map(listed)).toEqual([whole]);
    }
  }
});

test.each([
  { isCold: false, chunk: 14, batch: 13 },
  { isCold: true, chunk: 40, batch: 52 },
])(
  "chunks and batches end with their time slice, unless cold: $isCold",
  async ({ isCold, chunk, batch }) => {
    const { store, buffered } = await slowStore({ valueBytes: 20_000 });
    vi.spyOn(buffered, "isCold", "get").mockReturnValue(isCold);
    const chunks = [...store.rangeChunks(rangeOf(ALL), 1_500_000)].map(({ kvs }) => kvs);
    const batches = [...(await store.range(rangeOf(ALL), SHARING)).kvs.batches()];
    expect([chunks[3]!.count, batches[1]!.count]).toEqual([chunk, batch]);
    expect([chunks.flatMap(recordsOf).length, recordsOfAll(batches).length]).toEqual([500, 500]);
  },
);
