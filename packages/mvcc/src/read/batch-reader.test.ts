import type { FastBackend } from "@kvorum/backends";
import { expect, onTestFinished, test, vi } from "vitest";
import { limits } from "../limits.ts";
import { openStore, UNTIMED } from "../testing/open-store.ts";
import { recordsOf } from "../testing/records-of.ts";
import { plain, putOf, rangeOf } from "../testing/requests.ts";

const ALL = rangeOf({ key: "k", rangeEnd: "l" });
const KEYS = Array.from({ length: 120 }, (_, i) => `k${1_000 + i}`);

/** All keys are in the engine alone, in another order than their revisions. */
async function filled(onFault: (error: unknown) => void = expect.unreachable as () => void) {
  const store = { ...UNTIMED.store, valueCacheBytes: 0 };
  const opened = await openStore({ hasGetMany: true, store, buffer: { onFault } });
  for (let i = 0; i < KEYS.length; i++) opened.store.put(putOf(KEYS[(i * 7) % KEYS.length]!, "v"));
  await opened.buffered.flush();
  const backend = opened.backend as Required<FastBackend>;
  return { ...opened, getMany: vi.spyOn(backend, "getMany") };
}

test("a range reads its small uncached records in batches, and keeps their order", async () => {
  const { store, buffered, getMany, close } = await filled();
  onTestFinished(close);
  store.put(putOf(KEYS[3]!, "large".padEnd(limits.engineBatchRecordBytesMax)));
  await buffered.flush();
  store.put(putOf(KEYS[60]!, "buffered"));
  const { kvs } = await store.range(ALL);
  expect(recordsOf(kvs).map((kv) => plain(kv).key)).toEqual(KEYS);
  expect([3, 60].map((i) => plain(recordsOf(kvs)[i]!).value.trim())).toEqual(["large", "buffered"]);
  expect(getMany.mock.calls.map(([keys]) => keys.length)).toEqual([49, 49, 20]);
});

test("a record that a batch lacks fails the range and the store", async () => {
  const onFault = vi.fn();
  const { store, getMany, close } = await filled(onFault);
  onTestFinished(() => close().catch(() => {}));
  getMany.mockImplementation((keys) => keys.map(() => undefined));
  expect(() => store.range(ALL)).toThrow(expect.objectContaining({ code: "UNREADABLE" }));
  await expect.poll(() => String(onFault.mock.calls)).toContain("2.0 is indexed but not stored");
});

test.each([
  ["a batch", ALL, "v"],
  ["a single read", rangeOf({ key: KEYS[0]! }), "v".repeat(10_000)],
])(
  "a record of another length from %s fails the range and the store",
  async (_, request, value) => {
    const onFault = vi.fn();
    const { store, buffered, backend, close } = await filled(onFault);
    onTestFinished(() => close().catch(() => {}));
    store.put(putOf(KEYS[0]!, value));
    await buffered.flush();
    const get = backend.get.bind(backend);
    vi.spyOn(backend, "get").mockImplementation((bucket, key) => get(bucket, key)?.subarray(1));
    expect(() => store.range(request)).toThrow(expect.objectContaining({ code: "UNREADABLE" }));
    await expect.poll(() => String(onFault.mock.calls)).toContain("with another length");
  },
);
