import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { nodeFileSystem } from "./file-system.ts";

test("a bind mount from the same file system is elsewhere", async ({ skip }) => {
  const parent = mkdtempSync(join(tmpdir(), "kvorum-bind-"));
  const [volume, place] = [join(parent, "volume"), join(parent, "d b")];
  onTestFinished(() => {
    spawnSync("umount", [place]);
    rmSync(parent, { recursive: true });
  });
  for (const directory of [volume, place]) mkdirSync(directory);
  expect(await nodeFileSystem.isElsewhere!(place)).toBe(false);
  if (spawnSync("mount", ["--bind", volume, place]).status !== 0) {
    console.log("skipped: a bind mount needs root on Linux");
    skip();
  }
  expect(await nodeFileSystem.isElsewhere!(place)).toBe(true);
});
