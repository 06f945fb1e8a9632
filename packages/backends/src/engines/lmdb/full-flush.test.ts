import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { intoThreads, scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";

const source = (name: string) => new URL(`./${name}.ts`, import.meta.url);

/** Makes the threads take the system for `platform`, prints their syncs, and fails the third. */
const preload = (platform: string) => `
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { isMainThread } from "node:worker_threads";
if (!isMainThread) {
  // The libraries choose their binaries by the real system.
  await import("${source("environment")}");
  await import("${source("commit/write-ops")}");
  Object.defineProperty(process, "platform", { value: "${platform}" });
  let syncs = 0;
  fs.fdatasyncSync = (fd) => {
    if (++syncs === 3) throw new Error("the drive failed");
    fs.writeSync(1, fs.fstatSync(fd).nlink === 1 ? "sync " : "sync-of-removed-file ");
  };
  syncBuiltinESMExports();
}`;

const PROGRAM = `
import { writeSync } from "node:fs";
import { engine } from "${source("engine")}";
const store = await engine.open({ directory: process.argv[2] });
for (let i = 0; i < 3; i++) {
  const ops = [{ bucket: "meta", key: Buffer.of(1), value: Buffer.of(i) }];
  writeSync(1, await store.commit(ops).then(() => "committed ", (error) => error.code));
  if (i === 0) await store.defragment(() => {});
}
await store.close();`;

test.each([
  ["darwin", "sync committed sync committed IO"],
  ["linux", "committed committed committed "],
])("as on %s, commits around a defragmentation go: %s", (platform, expected) => {
  const cwd = scratchDirectory("flush");
  const file = join(cwd, "preload.mjs");
  writeFileSync(file, preload(platform) + intoThreads(file));
  writeFileSync(join(cwd, "program.mjs"), PROGRAM);
  const args = ["--import", "./preload.mjs", "program.mjs", join(cwd, "store")];
  expect(execFileSync(process.execPath, args, { cwd, encoding: "utf8" })).toBe(expected);
});
