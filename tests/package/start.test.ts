import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

/** Drops 1 GB of buffers, and prints how many collections of the young generation that took. */
const COMMAND = `setTimeout(() => {
  const profiler = new (require("node:v8").GCProfiler)();
  profiler.start();
  for (let i = 0; i < 10_000; i++) Buffer.allocUnsafeSlow(100_000);
  const young = profiler.stop().statistics.filter(({ gcType }) => gcType === "Scavenge");
  console.log(String(young.length));
}, 2_100);`;

test("a command's buffers are collected young, and its kept code stays valid", ({ skip }) => {
  skip(Number.parseInt(process.versions.node, 10) > 24, "this Node has no flag for it");
  const place = mkdtempSync(join(tmpdir(), "kvorum-start-"));
  onTestFinished(() => rmSync(place, { recursive: true }));
  copyFileSync(
    new URL("../../scripts/package/start.cjs", import.meta.url),
    join(place, "start.cjs"),
  );
  mkdirSync(join(place, "commands"));
  writeFileSync(join(place, "commands", "drop.js"), COMMAND);
  const run = (): number => {
    const args = ["-e", 'require("./start.cjs").start("drop.js", "long")'];
    const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: place, encoding: "utf8" });
    expect(stderr).not.toContain("flag");
    expect(Number(stdout)).toBeGreaterThan(10);
    const [kept] = readdirSync(join(place, "cache"));
    return statSync(join(place, "cache", kept!)).mtimeMs;
  };
  expect(run()).toBe(run());
});
