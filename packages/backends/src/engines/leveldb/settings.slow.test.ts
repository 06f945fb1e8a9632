import { readdirSync } from "node:fs";
import { scratchDirectory } from "@kvorum/base/testing";
import { collectNow, Model, noise, revisionKey } from "@kvorum/conformance";
import { expect, test } from "vitest";
import type { Op } from "../../port/port.ts";
import { loadEngine } from "../load-engine.ts";
import { engine } from "./engine.ts";

/** Values that resemble one another, and of which none can be compressed alone. */
const ops = Array.from({ length: 1_000 }, (_, i): Op => {
  const value = Buffer.concat([noise(5_000, 0), noise(100, i)]);
  return { bucket: "key", key: revisionKey(i, 0), value };
});

/** Also reads the store with the default settings. */
async function storedBytes(backend: string): Promise<number> {
  const directory = scratchDirectory("store");
  const written = await (await loadEngine(backend)).open({ directory });
  await written.commit(ops);
  await written.defragment(() => {});
  const { sizeBytes } = written.stat();
  await written.close();
  const model = new Model();
  model.apply(ops);
  const store = await (await loadEngine("leveldb")).open({ directory });
  expect(await collectNow(store, "key")).toEqual(model.scan("key"));
  await store.close();
  return sizeBytes;
}

test("blocks take in several objects, and a store of any block size is read", async () => {
  const small = await storedBytes("leveldb?block=4KiB");
  expect(await storedBytes("leveldb")).toBeLessThan(small / 2);
  expect(await storedBytes("leveldb?block=4MiB")).toBeLessThan(small / 2);
});

test("a store without compression is larger, and is read with the default settings", async () => {
  expect(await storedBytes("leveldb?compression=none&cache=0B")).toBeGreaterThan(5_000_000);
});

test.each([
  { writeBuffer: "64KiB", hasTables: true },
  { writeBuffer: "64MiB", hasTables: false },
])("a write buffer of $writeBuffer decides when tables are written", async (wanted) => {
  const directory = scratchDirectory("buffer");
  const configured = await loadEngine(`leveldb?writeBuffer=${wanted.writeBuffer}`);
  const store = await configured.open({ directory });
  for (let i = 0; i < 100; i += 20) await store.commit(ops.slice(i, i + 20));
  await store.close();
  expect(readdirSync(directory).some((name) => name.endsWith(".ldb"))).toBe(wanted.hasTables);
});

test("a store that is filled from a snapshot gets few tables", async () => {
  const directory = scratchDirectory("filled");
  const store = await engine.openToFill!({ directory });
  // Ten times the usual buffer, and less than that of filling.
  for (let i = 0; i < 20; i++) {
    await store.commit([{ bucket: "key", key: revisionKey(i, 0), value: noise(1 << 20, i) }]);
  }
  await store.close();
  expect(readdirSync(directory).filter((name) => name.endsWith(".ldb")).length).toBeLessThan(2);
});

test.each([
  ["block", "100B"],
  ["block", "1GB"],
  ["block", "large"],
  ["cache", "4GiB"],
  ["writeBuffer", "1KiB"],
  ["compression", "zstd"],
])("%s=%s is refused", async (name, value) => {
  await expect(loadEngine(`leveldb?${name}=${value}`)).rejects.toThrow(`not "${value}"`);
});
