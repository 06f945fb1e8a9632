import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { defineEngine } from "../define/define-engine.ts";
import type { Engine } from "../port/port.ts";
import { portOnly } from "../port/port-only.ts";
import { loadEngine } from "./load-engine.ts";

const KEYS = Array.from({ length: 300 }, (_, i) => Buffer.from(`key ${i}`));

async function open(engine: Engine) {
  const backend = await engine.open({ directory: join(scratchDirectory("counters"), "db") });
  onTestFinished(() => backend.close());
  const commit = (nextValue: () => Buffer | undefined) =>
    backend.commit(KEYS.map((key) => ({ bucket: "key", key, value: nextValue() })));
  return {
    backend,
    fill: () => commit(() => randomBytes(8000)),
    empty: () => commit(() => undefined),
  };
}

test.each(["lmdb", "lmdb?reader=library", "sqlite", "sqlite?reader=library"])(
  "%s counts the pages that deletions free",
  async (name) => {
    const { backend, fill, empty } = await open(await loadEngine(name));
    await fill();
    expect(backend.counters!().free_pages).toBeLessThan(KEYS.length / 10);
    await empty();
    expect(backend.counters!().free_pages).toBeGreaterThan(KEYS.length / 2);
    await backend.close();
    expect(() => backend.counters!()).toThrow(expect.objectContaining({ code: "CLOSED" }));
  },
);

test.each(["direct", "library"])("leveldb counts its tables with the reader %s", async (reader) => {
  const engine = await loadEngine(`leveldb?cache=3MiB&writeBuffer=1MiB&reader=${reader}`);
  const { backend, fill } = await open(engine);
  expect(backend.counters!()).toMatchObject({
    compaction_written_bytes_total: 0,
    cache_capacity_bytes: 4 * 2 ** 20,
  });
  await fill();
  await backend.defragment(() => {});
  const counters = backend.counters!();
  expect(counters.compaction_written_bytes_total).toBeGreaterThanOrEqual(2 * 2 ** 20);
  expect(Object.keys(counters)).toContainEqual(expect.stringMatching(/^level_\d_files$/));
  expect(Object.values(counters).every(Number.isFinite)).toBe(true);
});

const storeWith = (counters: () => never) => ({ get() {}, write() {}, scan: () => [], counters });

test("the counters of a module pass through the codec of long keys and through a wrapper", async () => {
  const store = storeWith(() => ({ hits_total: 7 }) as never);
  const base = defineEngine({ name: "mine", keyBytesMax: 500, open: () => store as never });
  const { backend } = await open(portOnly({ ...base, open: (options) => base.open(options) }));
  expect(backend.counters!()).toEqual({ hits_total: 7 });
});

test("an asynchronous function for the counters is refused", async () => {
  const store = storeWith((async () => ({})) as never);
  const engine = defineEngine({ name: "mine", open: () => store as never });
  await expect(open(engine)).rejects.toThrow("counters must be synchronous");
});
