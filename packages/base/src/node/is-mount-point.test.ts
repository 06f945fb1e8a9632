import { spawnSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { scratchDirectory } from "../testing/index.ts";
import { nodeFileSystem } from "./file-system.ts";

test("a bind mount from the same file system counts as a mount point", async ({ skip }) => {
  const parent = scratchDirectory("bind");
  const [volume, place] = [join(parent, "volume"), join(parent, "d b")];
  onTestFinished(() => void spawnSync("umount", [place]));
  for (const directory of [volume, place]) mkdirSync(directory);
  expect(await nodeFileSystem.isElsewhere!(place)).toBe(false);
  if (spawnSync("mount", ["--bind", volume, place]).status !== 0) {
    console.log("skipped: a bind mount needs root on Linux");
    skip();
  }
  expect(await nodeFileSystem.isElsewhere!(place)).toBe(true);
});
