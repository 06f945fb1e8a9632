import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { noise } from "@kvorum/conformance";
import { expect, test } from "vitest";
import type { View } from "../../../port/port.ts";
import { engine } from "../engine.ts";
import { Manifest } from "../format/manifest.ts";
import { StoreFiles } from "../format/store-files.ts";
import { FIRST_KEY, LAST_KEY } from "../key-codec.ts";
import { LEVELDB_REPLACED_BYTES_MAX } from "../limits.ts";
import { openStore } from "../open-store.ts";
import { type HeldFiles, holdFiles } from "./held-files.ts";

const parent = scratchDirectory("held");

test("a key has its newest value while views are open and its tables are compacted", async () => {
  const store = await engine.open({ directory: join(parent, "engine") });
  const key = Buffer.from("consistent_index");
  const other = { bucket: "meta", key: Buffer.from("term"), value: Buffer.alloc(1) } as const;
  // Tables in two levels, so that a compaction takes one table after the other through both.
  await store.commit([other]);
  await store.defragment(() => {});
  await store.commit([other]);
  const views: View[] = [];
  let value: Buffer = Buffer.alloc(0);
  for (let version = 0; version < 4; version++) {
    views.push(await store.view());
    value = noise(1_000_000, version);
    await store.commit([{ bucket: "meta", key, value }, other]);
  }
  let isOver = false;
  const defragmented = store
    .defragment(() => {})
    .finally(() => {
      isOver = true;
    });
  let reads = 0;
  let stale = 0;
  for (; !isOver; reads++) {
    if (!value.equals(store.get("meta", key)!)) stale++;
    await new Promise(setImmediate);
  }
  await defragmented;
  expect(reads).toBeGreaterThan(1);
  expect(stale).toBe(0);
  for (const view of views) await view.close();
  await store.close();
});

test("held tables stay, and compactions keep no older version for them", async () => {
  const directory = join(parent, "store");
  const store = await openStore(directory);
  const manifest = Manifest.open(directory)!;
  const hold = (): Promise<HeldFiles> => holdFiles(store, { directory, manifest });
  const key = Buffer.from("key");
  const held: HeldFiles[] = [];
  for (let version = 0; version < 5; version++) {
    await store.put(key, Buffer.of(version));
    await store.compactRange(FIRST_KEY, FIRST_KEY);
    held.push(await hold());
  }
  await store.compactRange(FIRST_KEY, LAST_KEY);
  held.push(await hold());
  const range = { gte: FIRST_KEY, lt: LAST_KEY };
  const values: number[][] = [];
  for (const each of held) {
    const files = new StoreFiles(directory, each);
    const found: number[] = [];
    for (const run of files.runs(range)) {
      while (run.advance()) found.push(run.values[run.valueStart]!);
    }
    values.push(found.sort());
    await files.close();
  }
  expect(values).toEqual([[0], [0, 1], [0, 1, 2], [0, 1, 2, 3], [0, 1, 2, 3, 4], [4]]);
  // The next change of the files removes what nobody holds.
  await store.put(key, Buffer.of(9));
  await store.compactRange(FIRST_KEY, LAST_KEY);
  const [table] = held[0]!.tables;
  expect(existsSync(join(directory, `${String(table!.number).padStart(6, "0")}.ldb`))).toBe(false);
  manifest.close();
  await store.close();
});

test("what only a view still holds is no part of the store's size", async () => {
  const store = await engine.open({ directory: join(parent, "size") });
  const record = { bucket: "key", key: Buffer.of(1) } as const;
  await store.commit([{ ...record, value: noise(3_000_000, 1) }]);
  await store.defragment(() => {});
  const view = await store.view();
  await store.commit([{ ...record, value: undefined }]);
  await store.defragment(() => {});
  expect(store.stat().sizeBytes).toBeLessThan(1_000_000);
  await view.close();
  await store.close();
});

test("the space of replaced tables is reclaimed when they are released", async () => {
  const directory = join(parent, "replaced");
  const store = await openStore(directory);
  const manifest = Manifest.open(directory)!;
  const value = noise(2 << 20, 1);
  const keys = Array.from({ length: 1 + LEVELDB_REPLACED_BYTES_MAX / value.length }, (_, i) => {
    return Buffer.of(1, i);
  });
  for (const key of keys) await store.put(key, value);
  await store.compactRange(FIRST_KEY, FIRST_KEY);
  const held = await holdFiles(store, { directory, manifest });
  for (const key of keys) await store.del(key);
  await store.compactRange(FIRST_KEY, LAST_KEY);
  const tables = (): string[] => readdirSync(directory).filter((name) => name.endsWith(".ldb"));
  expect(tables().length).toBeGreaterThanOrEqual(held.tables.length);
  const compactRange = store.compactRange.bind(store);
  let names: number[] = [];
  store.compactRange = (start: Buffer, end: Buffer) => {
    names = tables().map((name) => statSync(join(directory, name)).nlink);
    return compactRange(start, end);
  };
  await held.release();
  expect(new Set(names), "LevelDB, which holds up reads meanwhile, frees none").toEqual(
    new Set([2]),
  );
  await expect.poll(() => tablesUnder(directory)).toEqual([]);
  manifest.close();
  await store.close();
});

test("a start does not wait until the tables that a crash has left are freed", async () => {
  const directory = join(parent, "left");
  const before = await engine.open({ directory });
  await before.commit([{ bucket: "meta", key: Buffer.of(1), value: Buffer.of(1) }]);
  await before.close();
  for (let i = 0; i < 50; i++) writeFileSync(join(directory, `${900_000 + i}.ldb`), "replaced");
  const left = (): string[] => tablesUnder(directory).filter((name) => /9\d{5}\.ldb$/.test(name));
  const store = await engine.open({ directory });
  expect(left()).not.toEqual([]);
  await store.close();
  expect(left()).toEqual([]);
});

test("closing a store frees the tables that were still linked", async () => {
  const directory = join(parent, "linked");
  const store = await engine.open({ directory });
  mkdirSync(join(directory, "unverified-view"));
  writeFileSync(join(directory, "unverified-view", "900000.ldb"), "replaced");
  await store.close();
  expect(tablesUnder(directory)).toEqual([]);
});

function tablesUnder(directory: string): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return names.filter((name) => name.endsWith(".ldb"));
}
