import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { BackendError } from "@kvorum/backends/define";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { compact } from "./compact.ts";
import { closeDatabase, openDatabase } from "./database.ts";
import { HELD_BYTES_MIN } from "./disk-pace.ts";
import { isLinux, openFilesIn, PATIENCE } from "./format/test-files.ts";
import { loadLibrary } from "./library.ts";

const built = fileURLToPath(new URL("./engine.ts", import.meta.url));

let missing: string | undefined;
try {
  loadLibrary();
} catch (error) {
  missing = (error as Error).message;
  console.log(`skipped: the tests of RocksDB: ${missing}`);
}

test.skipIf(missing !== undefined)("values=zstd compresses, and any setting reads it", async () => {
  const directory = scratchDirectory("rocksdb");
  const { engine } = await import(built);
  const op = { bucket: "key", key: Buffer.of(1), value: Buffer.alloc(500_000, "text") };
  const store = await engine.configure({ values: "zstd", compression: "none" }).open({ directory });
  await store.commit([op]);
  await store.close();
  const files = readdirSync(directory, { withFileTypes: true }).filter((entry) => entry.isFile());
  const part = op.value.subarray(0, 100);
  expect(files.filter(({ name }) => readFileSync(join(directory, name)).includes(part))).toEqual(
    [],
  );
  const again = await engine.open({ directory });
  onTestFinished(() => again.close());
  expect(op.value.equals(again.get("key", op.key))).toBe(true);
});

test.skipIf(missing !== undefined)("RocksDB may compact beside a long compaction", async () => {
  const directory = scratchDirectory("rocksdb");
  const { engine } = await import(built);
  await (await engine.open({ directory })).close();
  const newest = readdirSync(directory)
    .sort()
    .findLast((name) => name.startsWith("OPTIONS-"))!;
  expect(readFileSync(join(directory, newest), "utf8")).toContain("max_background_jobs=4");
});

test.skipIf(missing !== undefined)(
  "a store that is incomplete, or overlaid by an older copy, is left unchanged",
  async () => {
    const parent = scratchDirectory("rocksdb");
    const { engine } = await import(built);
    const directory = join(parent, "store");
    for (const key of ["a", "b", "c"]) {
      const backend = await engine.open({ directory });
      await backend.commit([{ bucket: "key", key: Buffer.from(key), value: Buffer.of(1) }]);
      await backend.close();
      cpSync(directory, join(parent, key), { recursive: true });
    }
    rmSync(join(directory, "CURRENT"));
    const files = readdirSync(directory);
    await expect(engine.open({ directory })).rejects.toThrow("CURRENT is missing");
    expect(readdirSync(directory)).toEqual(files);
    cpSync(join(parent, "a"), directory, { recursive: true });
    await expect(engine.open({ directory })).rejects.toThrow("two copies are mixed");
    expect(readdirSync(directory)).toEqual(expect.arrayContaining(files));
  },
);

test.skipIf(missing !== undefined)("only a store that was never whole is begun anew", async () => {
  const directory = scratchDirectory("rocksdb");
  const { engine } = await import(built);
  const remove = (pattern: RegExp) => {
    for (const name of readdirSync(directory))
      if (pattern.test(name)) rmSync(join(directory, name));
  };
  // What a kill leaves just before the first options are written.
  loadLibrary()
    .RocksDatabase.open(directory, {} as never)
    .close();
  remove(/^OPTIONS-/);
  await (await engine.open({ directory })).close();
  remove(/^OPTIONS-|^CLOSED$|\.(log|sst)$/);
  await expect(engine.open({ directory })).rejects.toMatchObject({ code: "CORRUPT" });
});

test.skipIf(missing !== undefined)("a store opens with another compression", async () => {
  const directory = scratchDirectory("rocksdb");
  const { engine } = await import(built);
  for (const compression of ["zstd", "lz4", "none"]) {
    const backend = await engine.configure({ compression }).open({ directory });
    await backend.commit([{ bucket: "key", key: Buffer.from(compression), value: Buffer.of(1) }]);
    expect(backend.get("key", Buffer.from("zstd"))).toHaveLength(1);
    await backend.close();
  }
});

test.skipIf(missing !== undefined)("a failed store is let go only once it is removed", async () => {
  const parent = scratchDirectory("rocksdb");
  const at = (path: string) => join(parent, path);
  const library = loadLibrary();
  const options = { compression: "none", parallelismThreads: 2, writeBufferSize: 2 ** 25 };
  const open = async (path: string, { fails = false } = {}) => {
    mkdirSync(at(path), { recursive: true });
    const database = await openDatabase(library, at(path), options);
    if (fails) database.key.getLastError = () => ({ writesDisabled: true });
    closeDatabase(library, at(path), database);
    return database.key;
  };
  mkdirSync(at("real"));
  symlinkSync(at("real"), at("link"));
  const linked = await open("link/db", { fails: true });
  unlinkSync(at("link"));
  await open("other");
  expect(readdirSync(at("real/db"))).toContain("CURRENT");
  rmSync(at("real/db"), { recursive: true });
  await open("other");
  expect(linked.isOpen()).toBe(false);
  const first = await open("member/db", { fails: true });
  rmSync(at("member"), { recursive: true });
  await open("other");
  await open("member/db");
  expect(first.isOpen()).toBe(false);
  await open("member/db", { fails: true });
  renameSync(at("member/db"), at("member/failed"));
  renameSync(at("other"), at("member/db"));
  await expect(open("member/db"), "a restored one").rejects.toThrow("restart this process");
});

test.skipIf(missing !== undefined)("an open does not wait for a corruption to pass", async () => {
  const directory = scratchDirectory("rocksdb");
  const library = loadLibrary();
  const options = { compression: "none", parallelismThreads: 2, writeBufferSize: 2 ** 25 };
  const database = await openDatabase(library, directory, options);
  const value = Buffer.from("a value that is damaged");
  database.key.putSync(Buffer.of(1), value, {});
  await database.key.compact({ bottommost: false });
  const table = join(directory, readdirSync(directory).find((name) => name.endsWith(".sst"))!);
  const bytes = readFileSync(table);
  bytes[bytes.indexOf(value)]! ^= 1;
  writeFileSync(table, bytes);
  await expect(database.key.compact({ bottommost: true })).rejects.toThrow("Corruption");
  closeDatabase(library, directory, database);
  const resume = vi.spyOn(database.key, "resume");
  await expect(openDatabase(library, directory, options)).rejects.toThrow("Corruption");
  expect(resume).toHaveBeenCalledOnce();
});

test.skipIf(missing !== undefined)(
  "a rewrite needs room for all large values, however many small ones died",
  async () => {
    const directory = scratchDirectory("rocksdb");
    const options = { compression: "none", parallelismThreads: 2, writeBufferSize: 2 ** 25 };
    const library = loadLibrary();
    const database = await openDatabase(library, directory, options);
    onTestFinished(() => {
      closeDatabase(library, directory, database);
    });
    const keys = Array.from({ length: 5_000 }, (_, i) => Buffer.from(`small ${i}`));
    for (let i = 0; i < 100; i++) database.key.putSync(Buffer.of(i), Buffer.alloc(100_000), {});
    for (const key of keys) database.key.putSync(key, key, {});
    await database.key.compact({ bottommost: false });
    for (const key of keys) database.key.removeSync(key, {});
    const roomOf = (freeBytes: number) => async (bytes: number) => {
      if (bytes > freeBytes) throw new BackendError("NO_SPACE", "short");
    };
    const blobs = () => readdirSync(directory).filter((name) => name.endsWith(".blob"));
    const before = blobs();
    const checkRoom = roomOf(9_000_000);
    await compact(database, { isAsked: false, checkRoom });
    await expect(compact(database, { isAsked: true, checkRoom })).rejects.toThrow("short");
    expect(blobs()).toEqual(before);
    await compact(database, { isAsked: true, checkRoom: roomOf(11_000_000) });
    expect(blobs()).not.toEqual(before);
  },
);

test.skipIf(missing !== undefined || !isLinux)(
  "the large files of a store are held from its first write until it is closed",
  async () => {
    const directory = realpathSync(scratchDirectory("rocksdb"));
    const { engine } = await import(built);
    const backend = await engine.open({ directory });
    try {
      // RocksDB leaves alone a file whose number it has not reached.
      writeFileSync(join(directory, "999999.blob"), Buffer.alloc(HELD_BYTES_MIN));
      await backend.commit([{ bucket: "key", key: Buffer.from("k"), value: Buffer.from("v") }]);
      await vi.waitFor(() => expect(openFilesIn(directory)).toContain("999999.blob"), PATIENCE);
    } finally {
      await backend.close();
    }
    expect(openFilesIn(directory)).toEqual([]);
  },
);

test.skipIf(missing !== undefined)("prefetching reads every key that it is given", async () => {
  const directory = scratchDirectory("rocksdb");
  const { definition } = (await import(built)).engine;
  const settings = { compression: "none", cache: 1e6, writeBuffer: 1e6, threads: 1 };
  const store = await definition.open({ directory, settings });
  const keys = [1, 2, 3].map((number) => Buffer.of(number));
  store.write(keys.map((key) => ({ bucket: "key", key, value: key })));
  const parts: Buffer[][] = await store.prefetch("key", [...keys, Buffer.of(4), Buffer.of(5)]);
  await store.close();
  expect(parts.flat().map((value) => value !== undefined)).toEqual([
    true,
    true,
    true,
    false,
    false,
  ]);
});

test.skipIf(missing !== undefined)("it counts its flushes and the hits of its cache", async () => {
  const { engine } = await import(built);
  const store = await engine.open({ directory: scratchDirectory("rocksdb") });
  onTestFinished(() => store.close());
  await store.commit([{ bucket: "key", key: Buffer.of(1), value: Buffer.alloc(100) }]);
  await store.defragment(() => {});
  store.get("key", Buffer.of(1));
  const before = store.counters();
  store.get("key", Buffer.of(1));
  expect(before.flush_written_bytes_total).toBeGreaterThan(0);
  expect(store.counters().cache_hits_total).toBeGreaterThan(before.cache_hits_total);
});
