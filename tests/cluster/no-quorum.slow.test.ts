import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { ctlAt } from "../support/on-call.ts";
import { startKvorum } from "../support/processes.ts";
import { kv, lease, lock, maintenance, put, range } from "../support/rpc.ts";

/** What the members that are left can do. */

const KEY = Buffer.from("k");
/** The deadline of a call that can't succeed. */
const GIVE_UP_MS = 300;

async function create(count: number, electionMs = 500): Promise<TestCluster> {
  const args = ["--election-timeout", `${electionMs}`];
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
  await expect.poll(leader).toBe(0n);
  return survivor;
}

test("kvorumctl looks at a member without a leader, and saves its store", async () => {
  const { endpoint } = await survivorOf(await create(2));
  const file = join(scratchDirectory("no-quorum"), "saved.db");
  const ctl = (words: string) => ctlAt(endpoint).text(words.split(" "));
  const refused = await ctl(`snapshot save ${file}`);
  expect([refused.code, refused.err]).toEqual([
    5,
    expect.stringMatching(/no leader.*--accept-stale/),
  ]);
  expect(existsSync(file)).toBe(false);
  for (const words of [
    "endpoint status",
    "endpoint hashkv",
    "member list --consistency=s",
    "defrag",
    `snapshot save ${file} --accept-stale`,
  ]) {
    expect(await ctl(words), words).toMatchObject({ code: 0 });
  }
  expect((await ctl("get k --consistency=s")).out).toBe("k\nbefore\n");
  expect(statSync(file).size).toBeGreaterThan(0);
}, 120_000);

test("writes that were given up without a leader do not happen when one comes", async () => {
  const cluster = await create(2);
  const { rpc } = await survivorOf(cluster);
  const late = rpc.call(kv.put, put({ key: KEY, value: Buffer.from("late") }), GIVE_UP_MS);
  await expect(late).rejects.toThrow();
  await expect(rpc.call(lock.unlock, { key: KEY }, GIVE_UP_MS)).rejects.toThrow();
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
  await expect.poll(() => two[0]!.log).toContain("set initial cluster version");
  await two[0]!.serving();
  expect((await two[0]!.rpc.call(maintenance.status, {})).storageVersion).not.toBe("3.0.0");
}, 120_000);

test("a learner that is the last to be left becomes a cluster by force", async () => {
  const cluster = await create(1);
  await cluster.launchAll();
  await cluster.at(0).rpc.call(kv.put, put({ key: KEY }));
  const learner = await cluster.join(kvorumOn("lmdb"), { isLearner: true });
  const read = () => learner.rpc.call(kv.range, range({ key: KEY, serializable: true }));
  await expect.poll(read).toMatchObject({ count: 1 });
  await cluster.stopProcesses();
  const forced = await startKvorum("lmdb", {
    dataDir: learner.spec.dataDir,
    args: ["--force-new-cluster"],
  });
  onTestFinished(() => forced.stop().then(() => {}));
  const ctl = (words: string) => ctlAt(forced.endpoint).text(words.split(" "));
  expect((await ctl("put new v")).out).toBe("OK\n");
  expect((await ctl("get k")).out).toBe("k\n\n");
}, 120_000);

test("a wait for a lock that was given up while its entry lacked a quorum leaves no key", async () => {
  const cluster = await create(2, 3_000);
  await cluster.launchAll();
  const [{ rpc }, follower] = [await cluster.leader(), await cluster.follower()];
  for (const ID of [1n, 2n]) await rpc.call(lease.leaseGrant, { ID, TTL: 600 });
  await rpc.call(lock.lock, { name: KEY, lease: 1n });
  follower.signal("SIGSTOP");
  const asked = [1n, 2n].map((ID) => rpc.call(lock.lock, { name: KEY, lease: ID }, GIVE_UP_MS));
  await Promise.allSettled(asked);
  follower.signal("SIGCONT");
  await rpc.call(kv.put, put({ key: Buffer.from("behind them") }));
  const queue = range({ key: Buffer.from("k/"), rangeEnd: Buffer.from("k0") });
  const keys = async () => (await rpc.call(kv.range, queue)).kvs.map(({ key }) => String(key));
  await expect.poll(keys).toEqual(["k/1"]);
}, 120_000);
