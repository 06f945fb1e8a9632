import { createMemoryEngine } from "@kvorum/backends";
import { MemoryFileSystem } from "@kvorum/base";
import { beforeEach, expect, test } from "vitest";
import { dataDirPaths } from "../data-dir-paths.ts";
import { readEngineFile } from "./engine-file.ts";
import { readReceivedMarks } from "./received-marks.ts";
import { type LockedDirectory, StagedStore } from "./staged-store.ts";

const ENGINE = { engine: "lmdb", version: 1, settings: "" };
let locked: LockedDirectory;

beforeEach(async () => {
  locked = { fs: new MemoryFileSystem(), dataDir: dataDirPaths("/data") };
  await locked.fs.makeDirectory(locked.dataDir.snapDirectory);
});

/** Creates an empty store, which is at index 0. */
async function open(directory: string) {
  await locked.fs.makeDirectory(directory);
  return createMemoryEngine().open({ directory });
}

async function complete(): Promise<StagedStore> {
  const staged = StagedStore.for(locked, "repair", 0);
  await (await staged.build({ index: 0, open })).close();
  await staged.markComplete();
  expect(await readReceivedMarks(locked)).toEqual([{ name: staged.name, index: 0 }]);
  return staged;
}

test.each([
  ["database", "db-00000000000000c8", "db-00000000000000c80"],
  ["conversion", "db-00000000000000c8c0", "db-00000000000000c8c1"],
  ["adoption", "db-00000000000000c8c0", "db-00000000000000c8c1"],
  ["repair", "db-00000000000000c8e0", "db-00000000000000c8e1"],
  ["salvage", "db-00000000000000c8e2", "db-00000000000000c8e3"],
] as const)("a store from a %s is named %s, or %s beside that", (purpose, first, second) => {
  const { name, directory } = StagedStore.for(locked, purpose, 200);
  const dataDir = { ...locked.dataDir, engineDirectory: directory };
  const spare = StagedStore.for({ ...locked, dataDir }, purpose, 200);
  expect([name, spare.name]).toEqual([first, second]);
});

test("a later process can commit a complete store", async () => {
  const { name } = await complete();
  await new StagedStore(locked, name).commit(ENGINE);
  expect(await readEngineFile(locked.fs, locked.dataDir)).toEqual({ ...ENGINE, directory: name });
  expect(await readReceivedMarks(locked)).toEqual([]);
});

test("a failed build leaves nothing, not even the mark of an earlier one", async () => {
  const staged = await complete();
  await expect(staged.build({ index: 7, open })).rejects.toThrow("is at index 0");
  expect(await locked.fs.list(locked.dataDir.memberDirectory)).toEqual(["snap"]);
  expect(await readReceivedMarks(locked)).toEqual([]);
});
