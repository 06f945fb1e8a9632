import { mkdirSync, readdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { nodeFileSystem } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { FIRST_KEY, LAST_KEY } from "./key-codec.ts";
import { openStore } from "./open-store.ts";

test("LevelDB's own work stays in a held directory when its path leads elsewhere", async (context) => {
  context.skip(process.platform !== "linux", "only Linux has paths for open directories");
  const root = scratchDirectory("leveldb-held");
  const directory = join(root, "db");
  mkdirSync(directory);
  using _hold = nodeFileSystem.holdDirectory(directory);
  const store = await openStore(directory);
  await store.put(Buffer.from("key"), Buffer.from("value"));

  renameSync(directory, join(root, "hidden"));
  mkdirSync(directory);
  writeFileSync(join(directory, "000099.ldb"), "a table of another store");
  await store.compactRange(FIRST_KEY, LAST_KEY);
  await store.close();
  expect(readdirSync(directory)).toEqual(["000099.ldb"]);
});
