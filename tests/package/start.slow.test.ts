import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";

/** Keeps a burst of objects, then drops as many, and prints how much the old generation grew by those. */
const BURST = `setTimeout(() => {
  const oldBytes = () => require("node:v8").getHeapSpaceStatistics()
    .find((space) => space.space_name === "old_space").space_used_size;
  const fill = (ring) => {
    for (let i = 0; i < 1_000; i++) ring[i % ring.length] = { i, a: i, b: i, c: i, d: i };
    return ring;
  };
  globalThis.kept = Array.from({ length: 1_000 }, () => fill(Array(1_000).fill()));
  gc();
  gc();
  const before = oldBytes();
  for (let i = 0; i < 300; i++) fill([undefined]);
  console.log(String(oldBytes() - before));
}, 2_100);`;

/** Runs it without and with a code cache, which must stay valid. @returns the printed numbers */
function runTwice(command: string, ...nodeFlags: string[]): number[] {
  const place = scratchDirectory("start");
  cpSync(new URL("../../scripts/package/launcher", import.meta.url), place, { recursive: true });
  symlinkSync(new URL("../../node_modules", import.meta.url), join(place, "node_modules"));
  mkdirSync(join(place, "commands"));
  writeFileSync(join(place, "commands", "one.js"), command);
  const runs = [1, 2].map(() => {
    const start = 'require("./start.cjs").start("one.js", "long")';
    const args = [...nodeFlags, "--expose-gc", "-e", start];
    const { stdout, stderr } = spawnSync(process.execPath, args, { cwd: place, encoding: "utf8" });
    expect(stderr).not.toContain("flag");
    const [cache] = readdirSync(join(place, "cache"));
    const cachedMs = statSync(join(place, "cache", cache!)).mtimeMs;
    return { printed: Number.parseInt(stdout, 10), cachedMs };
  });
  expect(runs[1]!.cachedMs).toBe(runs[0]!.cachedMs);
  return runs.map(({ printed }) => printed);
}

test("a server's objects die young again after a burst", () => {
  expect(Math.max(...runTwice(BURST))).toBeLessThan(2e6);
});

/** Prints 1 if V8 gets this flag when the member serves, and stays until the cache is written. */
const setsWhenServing = (flag: string) => `const v8 = require("node:v8");
const { setFlagsFromString } = v8;
const flags = [];
v8.setFlagsFromString = (flag) => (flags.push(flag), setFlagsFromString(flag));
process.emit("kvorum:serving");
console.log(String(Number(flags.includes("${flag}"))));
setTimeout(() => {}, 2_100);`;

const SERVE = setsWhenServing("--invocation-count-for-maglev=30");
const IF_MAGLEV = Number(process.versions.node.startsWith("26."));

test("a member with a code cache optimizes early once it serves, if its Node can", () => {
  expect(runTwice(SERVE)).toEqual([0, IF_MAGLEV]);
});

test("a member doesn't optimize early where memory is scarce", () => {
  expect(runTwice(SERVE, "--max-semi-space-size=1")).toEqual([0, 0]);
});

test("a member frees the compiler's memory at once, also at its first start", () => {
  const serve = setsWhenServing("--no-maglev-destroy-on-background");
  expect(runTwice(serve)).toEqual([IF_MAGLEV, IF_MAGLEV]);
});
