import { statSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { kvorumctl } from "../../packages/ctl/src/ctl/kvorumctl-tool.js";
import { run } from "../../packages/ctl/src/test-support.js";
import { kvorumOn, TestCluster } from "../support/cluster.js";
import { scratchDirectory } from "../support/processes.js";
import { kv, maintenance, put, range } from "../support/rpc.js";

/** What the members that are left can do. */

const KEY = Buffer.from("k");
const WITHIN = { timeout: 30_000 };

async function create(count: number): Promise<TestCluster> {
  const args = ["--election-timeout", "500"];
  const cluster = await TestCluster.create({ programs: Array(count).fill(kvorumOn("lmdb")), args });
  onTestFinished(() => cluster.stop("SIGKILL"));
  return cluster;
}

/** The first of two members after the second was killed. */
async function survivorOf(cluster: TestCluster) {
  await cluster.launchAll();
  const survivor = cluster.at(0);
  await survivor.rpc.call(kv.put, put({ key: KEY, value: Buffer.from("before") }));
  await cluster.at(1).stop("SIGKILL");
  const leader = async () => (await survivor.rpc.call(maintenance.status, {})).leader;
  await expect.poll(leader, WITHIN).toBe(0n);
  return survivor;
}

test("kvorumctl looks at a member without a leader, and saves its store", async () => {
  const { endpoint } = await survivorOf(await create(2));
  const file = join(scratchDirectory("no-quorum"), "saved.db");
  const ctl = (words: string) => run(kvorumctl, ["--endpoints", endpoint, ...words.split(" ")]);
  for (const words of [
    ...["endpoint status", "endpoint hashkv", "member list --consistency=s", "defrag"],
    `snapshot save ${file}`,
  ]) {
    expect(await ctl(words), words).toMatchObject({ code: 0 });
  }
  expect((await ctl("get k --consistency=s")).out).toBe("k\nbefore\n");
  expect(statSync(file).size).toBeGreaterThan(0);
}, 120_000);

test("a write that was given up without a leader does not happen when one comes", async () => {
  const cluster = await create(2);
  const { rpc } = await survivorOf(cluster);
  const late = rpc.call(kv.put, put({ key: KEY, value: Buffer.from("late") }), 100);
  await expect(late).rejects.toThrow();
  cluster.at(1).launch();
  await cluster.leader();
  await rpc.call(kv.put, put({ key: Buffer.from("behind it") }));
  expect(String((await rpc.call(kv.range, range({ key: KEY }))).kvs[0]?.value)).toBe("before");
}, 120_000);

test("while a founder has not started, the store has no version that etcd refuses", async () => {
  const cluster = await create(3);
  const two = [cluster.at(0), cluster.at(1)];
  const bootstrap = { initialCluster: cluster.initialCluster, state: "new", token: "t" } as const;
  for (const member of two) member.launch(bootstrap);
  await expect.poll(() => two[0]!.log, WITHIN).toContain("set initial cluster version");
  await two[0]!.serving();
  expect((await two[0]!.rpc.call(maintenance.status, {})).storageVersion).not.toBe("3.0.0");
}, 120_000);
