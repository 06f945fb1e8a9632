import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { engine as lmdb } from "../../engines/lmdb/engine.ts";
import { engine as sqlite } from "../../engines/sqlite/engine.ts";
import type { Engine } from "../../port/port.ts";

const parent = scratchDirectory("format");

const isOther = (library: string) => ({
  code: "ENGINE",
  message: expect.stringContaining(`npm package ${library}`),
});

/** The path of the data file of a store that was closed. */
async function storeOf(engine: Engine, name: string): Promise<[directory: string, file: string]> {
  const directory = join(parent, name);
  const store = await engine.open({ directory });
  await store.commit([{ bucket: "key", key: Buffer.of(1), value: Buffer.of(2) }]);
  await store.close();
  return [directory, join(directory, engine === lmdb ? "data.000001.mdb" : "data.sqlite")];
}

function setBytes(file: string, value: number, places: readonly number[]): void {
  const bytes = readFileSync(file);
  for (const place of places) bytes[place] = value;
  writeFileSync(file, bytes);
}

test("a file of another LMDB is not called damaged, but one wrong meta page is", async () => {
  const [directory, file] = await storeOf(lmdb, "lmdb");
  const pageBytes = readFileSync(file).readUInt32LE(48);
  const versionAt = 28;
  setBytes(file, 3, [versionAt]);
  await expect(lmdb.open({ directory })).rejects.toMatchObject({ code: "CORRUPT" });
  setBytes(file, 3, [versionAt, pageBytes + versionAt]);
  await expect(lmdb.open({ directory })).rejects.toMatchObject(isOther("lmdb"));
});

test("a file of a later SQLite is not called damaged", async () => {
  const [directory, file] = await storeOf(sqlite, "sqlite");
  setBytes(file, 3, [18, 19]);
  await expect(sqlite.open({ directory })).rejects.toMatchObject(isOther("better-sqlite3"));
});
