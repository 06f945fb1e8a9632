import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { removeStore } from "./remove-store.ts";

test("the files of an engine go with the checkpoint of their index, and no others", async () => {
  const fs = new MemoryFileSystem();
  const clock = new SimulatedClock();
  for (const directory of ["/member/db/inner", "/member/db-10"]) await fs.makeDirectory(directory);
  const files = ["db/small", "db/large", "db/inner/one", "db-10/data"];
  const checkpoints = ["checkpoint-db.1", "checkpoint-db-10.1"];
  for (const name of [...files, ...checkpoints]) {
    await fs.writeFile(`/member/${name}`, Buffer.alloc(name === "db/large" ? 7 << 20 : 10));
  }
  const removing = removeStore({ fs, directory: "/member/db", clock, skipsPauses: () => false });
  let isDone = false;
  void removing.then(() => {
    isDone = true;
  });
  while (!isDone) await clock.run(1);
  expect(await fs.list("/member")).toEqual(["checkpoint-db-10.1", "db-10"]);
  expect(await fs.list("/member/db-10")).toEqual(["data"]);
});

test("a link to a directory is not followed", async () => {
  const parent = scratchDirectory("link");
  mkdirSync(join(parent, "disk"));
  writeFileSync(join(parent, "disk/notes"), "mine");
  symlinkSync(join(parent, "disk"), join(parent, "db"));
  await removeStore({ fs: nodeFileSystem, directory: join(parent, "db") });
  expect(readdirSync(join(parent, "disk"))).toEqual(["notes"]);
});

test("a store with a log in it stays", async () => {
  const fs = new MemoryFileSystem();
  const segment = "/member/db/logs/wal/0000000000000000-0000000000000000.wal";
  await fs.makeDirectory("/member/db/logs/wal");
  await fs.writeFile(segment, Buffer.alloc(10));
  await removeStore({ fs, directory: "/member/db" });
  expect(await fs.stat(segment)).toBeDefined();
});
