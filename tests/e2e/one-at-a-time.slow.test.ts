import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runProgram, scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";

const script = new URL("../../scripts/one-at-a-time.mjs", import.meta.url).href;
const BUILD = `
  import { appendFileSync } from "node:fs";
  import { setTimeout as sleep } from "node:timers/promises";
  import { oneAtATime } from ${JSON.stringify(script)};
  await oneAtATime("claims", async () => {
    appendFileSync("log", "begin ");
    await sleep(300);
    appendFileSync("log", "end ");
  });`;

test("builds in one checkout take turns, also after one that was killed", async () => {
  const cwd = scratchDirectory("builds");
  mkdirSync(join(cwd, "claims"));
  writeFileSync(join(cwd, "claims", String(spawnSync("true").pid)), "");
  const args = ["--input-type=module", "-e", BUILD];
  await Promise.all([1, 2, 3].map(() => runProgram(process.execPath, args, { cwd })));
  expect(readFileSync(join(cwd, "log"), "utf8")).toBe("begin end ".repeat(3));
  expect(readdirSync(join(cwd, "claims"))).toEqual([]);
});
