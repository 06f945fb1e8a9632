import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";

const cluster = fileURLToPath(new URL("../../scripts/cluster.mjs", import.meta.url));

test.each([
  [["--size", "4"], "--size must be one of 1, 3, 5, not 4"],
  [["--backends", "lmdb,leveldb"], "--backends names 2 engines for 3 members"],
  [["--size", "4", "--data-dir"], "--data-dir needs a value"],
  [["--backend", "--size", "4"], "--backend needs a value"],
  [["--base-port", "x"], "--base-port must be a number from 0 to 65530, not x"],
  [["--base-port", "65531"], "--base-port must be a number from 0 to 65530, not 65531"],
  [["--size=1", "--base-port=65535"], "--base-port must be a number from 0 to 65534, not 65535"],
])("npm run cluster refuses %j before it starts anything", (args, message) => {
  const { status, stdout, stderr } = spawnSync(process.execPath, [cluster, ...args], {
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
])("npm run cluster with %j warns that --backends is lost: %s", (args, isWarned) => {
  // The port is refused after the engines are read, so nothing starts.
  const { stderr } = spawnSync(process.execPath, [cluster, ...args, "--base-port", "x"], {
    encoding: "utf8",
  });
  const warning = "warning: --backends is ignored because --backend is also given\n";
  expect(stderr.slice(0, stderr.indexOf("--base-port must"))).toBe(isWarned ? warning : "");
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
  ["start.mjs", "20.18.3"],
  ["package/prepare.mjs", "22.11.0"],
  ["../dist/bin/kvorumutl.cjs", "20.10.0"],
])("%s says that Node %s is too old", (name, version) => {
  const script = fileURLToPath(new URL(`../../scripts/${name}`, import.meta.url));
  const claim = `Object.defineProperty(process.versions, "node", { value: "${version}" })`;
  const args = ["--import", `data:text/javascript,${claim}`, script, "--version"];
  expect(spawnSync(process.execPath, args, { encoding: "utf8" })).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(
      `${version} is too old for Kvorum: use 20.19, or 22.12 and later`,
    ),
  });
  const lock = readFileSync(new URL("../../package-lock.json", import.meta.url), "utf8");
  const { packages } = JSON.parse(lock);
  for (const name of ["", "node_modules/rolldown"]) {
    expect(packages[name].engines.node).toBe("^20.19.0 || >=22.12.0");
  }
});
