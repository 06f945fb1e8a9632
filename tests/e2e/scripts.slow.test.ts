import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { reservePort, runProgram, scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { expect, onTestFinished, test } from "vitest";

const kvorum = fileURLToPath(new URL("../../packages/server/bin/kvorum.js", import.meta.url));

test.each([
  [["--size", "4"], "--size must be one of 1, 3, 5, not 4"],
  [["--backends", "lmdb,leveldb"], "--backends names 2 engines for 3 members"],
  [["--size", "4", "--data-dir"], "--data-dir needs a value"],
  [["--backend", "--size", "4"], "--backend needs a value"],
  [["--base-port", "x"], "--base-port must be a number from 0 to 65530, not x"],
  [["--base-port", "65531"], "--base-port must be a number from 0 to 65530, not 65531"],
  [["--size=1", "--base-port=65535"], "--base-port must be a number from 0 to 65534, not 65535"],
])("kvorum cluster refuses %j before it starts anything", (args, message) => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [kvorum, "cluster", ...args], {
    encoding: "utf8",
  });
  expect({ status, stdout }).toEqual({ status: 2, stdout: "" });
  expect(stderr.split("\n")[0]).toBe(message);
});

test.each([
  [["--backend", "lmdb", "--backends", "lmdb,leveldb,sqlite"], true],
  [["--backends=sqlite", "--backend=lmdb"], true],
  [["--backends", "lmdb", "--backend", "lmdb"], false],
  [["--backend", "sqlite"], false],
  [["--backends", "sqlite"], false],
])("kvorum cluster with %j warns that --backends is lost: %s", (args, isWarned) => {
  // The port is refused after the engines are read, so nothing starts.
  const { stderr } = spawnSync(process.execPath, [kvorum, "cluster", ...args, "--base-port", "x"], {
    encoding: "utf8",
  });
  const warning = "warning: --backends is ignored because --backend is also given\n";
  expect(stderr.slice(0, stderr.indexOf("--base-port must"))).toBe(isWarned ? warning : "");
});

test("kvorum cluster serves on three members until Ctrl-C", async () => {
  const args = ["cluster", "--base-port=0", "--data-dir", scratchDirectory("cluster")];
  const child = spawnProgram(process.execPath, [kvorum, ...args, "--backends=lmdb,leveldb,memory"]);
  onTestFinished(() => void child.kill());
  let output = "";
  child.stdout.on("data", (text) => (output += text));
  await expect.poll(() => output).toContain("Ctrl-C");
  await using client = new Client({ endpoints: /--endpoints (\S+)/.exec(output)![1]! });
  await client.kv.put("hello", "world");
  expect((await client.cluster.memberList()).members).toHaveLength(3);
  child.kill("SIGINT");
  expect(await once(child, "close")).toEqual([0, null]);
  expect(output.match(/infra\d \| ended/g)).toHaveLength(3);
});

test("the example of a job queue does each job once across a kill", async () => {
  const example = fileURLToPath(new URL("../../examples/job-queue.mjs", import.meta.url));
  const ports = await Promise.all([0, 1, 2].map(() => reservePort()));
  const { stdout } = await runProgram(process.execPath, [example, ports.join(",")]);
  expect(stdout).toMatch(/ leads\n.*-- killing .* leads\n.*all 12 jobs are done\n$/s);
  const done = stdout.match(/job \d+$/gm)!;
  expect(new Set(done).size).toBe(done.length);
});

test.each(["faults", "kill-rounds"])("%s.mjs says how it is used", (name) => {
  const script = fileURLToPath(new URL(`../../scripts/${name}.mjs`, import.meta.url));
  const run = (...args: string[]) =>
    spawnSync(process.execPath, [script, ...args], { encoding: "utf8" });
  const usage = expect.stringContaining(`Usage: node scripts/${name}.mjs`);
  expect(run("--help")).toMatchObject({ status: 0, stdout: usage });
  expect(run("--round", "3")).toMatchObject({ status: 2, stderr: usage });
  expect(run("--rounds", "x").stderr).toContain("--rounds must be a number, not x");
});

test.each([
  ["start.mjs", "24.24.0"],
  ["package/prepare.mjs", "25.9.0"],
  ["../dist/bin/kvorum.cjs", "26.9.0"],
  ["../dist/bin/kvorumutl.cjs", "20.20.2"],
])("%s says that Node %s is too old", (name, version) => {
  const script = fileURLToPath(new URL(`../../scripts/${name}`, import.meta.url));
  const claim = `Object.defineProperty(process.versions, "node", { value: "${version}" })`;
  const args = ["--import", `data:text/javascript,${claim}`, script, "--version"];
  expect(spawnSync(process.execPath, args, { encoding: "utf8" })).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(`${version} is too old for Kvorum: use 26.15 or later`),
  });
  const lock = readFileSync(new URL("../../package-lock.json", import.meta.url), "utf8");
  expect(JSON.parse(lock).packages[""].engines.node).toBe(">=26.15");
});
