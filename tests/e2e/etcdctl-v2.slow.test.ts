import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { runProgram, spawnProgram } from "@kvorum/base/testing";
import { afterAll, beforeAll, expect } from "vitest";
import { findOnPath, type ServerProcess, startKvorum } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";

/** etcd's own tool in its old form, which releases before 3.6 have. */

const env = { ...process.env, ETCDCTL_API: "2" };
const needsEtcdctl = testUnless(hasV2() ? undefined : "no etcdctl with the v2 API on PATH");

function hasV2(): boolean {
  if (findOnPath("etcdctl") === undefined) return false;
  return execFileSync("etcdctl", ["--help"], { env, encoding: "utf8" }).includes("setdir");
}

let node: ServerProcess;

beforeAll(async () => {
  node = await startKvorum("memory", { args: ["--enable-v2"] });
});
afterAll(() => node.stop());

const PATIENT = ["--timeout=60s", "--total-timeout=60s"];
const argumentsOf = (args: readonly string[]) => [
  "--endpoint",
  `http://${node.endpoint}`,
  ...PATIENT,
  ...args,
];

async function ctl(...args: string[]): Promise<string> {
  return (await runProgram("etcdctl", argumentsOf(args), { env })).stdout;
}

/** What a command prints that goes on until it has printed `lines` lines. */
async function follow(lines: number, args: readonly string[], act: () => Promise<unknown>) {
  const child = spawnProgram("etcdctl", argumentsOf(args), {
    env,
    stdio: ["ignore", "pipe", "ignore"],
  });
  const exited = once(child, "exit");
  let text = "";
  child.stdout.setEncoding("utf8");
  const done = new Promise<void>((resolve) => {
    child.stdout.on("data", (part: string) => {
      text += part;
      if (text.split("\n").length > lines) resolve();
    });
  });
  while (!(await watches())) await new Promise((resolve) => setTimeout(resolve, 20));
  await act();
  await done;
  child.kill();
  await exited;
  return text;
}

async function watches(): Promise<boolean> {
  const response = await fetch(`http://${node.endpoint}/v2/stats/store`);
  return ((await response.json()) as { readonly watchers: number }).watchers > 0;
}

needsEtcdctl("keys and directories are made, listed, changed and removed", async () => {
  expect(await ctl("set", "a", "1")).toBe("1\n");
  expect(await ctl("get", "a")).toBe("1\n");
  expect(await ctl("mk", "d/b", "2")).toBe("2\n");
  await expect(ctl("mk", "d/b", "2")).rejects.toThrow("105: Key already exists (/d/b)");
  expect(await ctl("update", "d/b", "3")).toBe("3\n");
  await ctl("mkdir", "e");
  await ctl("updatedir", "--ttl", "100", "e");
  await ctl("setdir", "f");
  expect(await ctl("ls", "--sort", "--recursive", "-p", "/")).toBe("/a\n/d/\n/d/b\n/e/\n/f/\n");
  await ctl("rmdir", "f");
  await expect(ctl("rmdir", "d")).rejects.toThrow("108: Directory not empty (/d)");
  await ctl("rm", "--recursive", "d");
  await expect(ctl("rm", "--with-value", "2", "a")).rejects.toThrow("Compare failed ([2 != 1])");
  await ctl("rm", "--with-value", "1", "a");
  expect(await ctl("ls")).toBe("/e\n");
});

needsEtcdctl("changes are watched", async () => {
  const change = () => ctl("set", "w/x", "5");
  expect(await follow(2, ["watch", "--recursive", "w"], change)).toBe("[set] /w/x\n5\n");
  const command = ["exec-watch", "--recursive", "w", "--", "sh", "-c", "echo $ETCD_WATCH_KEY"];
  expect(await follow(1, command, change)).toBe("/w/x\n");
});

needsEtcdctl("members and their health are shown", async () => {
  const url = `http://${node.endpoint}`;
  expect(await ctl("member", "list")).toContain(`clientURLs=${url} isLeader=true`);
  expect(await ctl("cluster-health")).toContain("cluster is healthy");
});
