import { renameSync } from "node:fs";
import { afterEach, expect, test } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { kv, put } from "../support/rpc.ts";

/** The feature gate InitialCorruptCheck, which kubeadm turns on. */

let cluster: TestCluster;
afterEach(() => cluster.stop("SIGKILL"));

async function startWith(value: string): Promise<void> {
  await cluster.launchAll();
  await cluster.at(0).rpc.call(kv.put, put({ key: Buffer.from("k"), value: Buffer.from(value) }));
  await cluster.equalHash();
}

const create = () =>
  TestCluster.create({
    programs: Array(3).fill(kvorumOn("lmdb")),
    args: ["--feature-gates=InitialCorruptCheck=true"],
  });

test("a member that waits for a hash keeps nobody waiting for its own", async () => {
  cluster = await create();
  await startWith("1");
  const [starting, silent] = [cluster.at(0), cluster.at(1)];
  await starting.stop("SIGKILL");
  silent.signal("SIGSTOP");
  starting.launch();
  await expect.poll(() => starting.log).toContain("starting initial corruption check");
  const response = await fetch(`${starting.peerUrl}/members/hashkv`);
  expect([response.status, await response.text()]).toEqual([503, "member is starting\n"]);
  silent.signal("SIGCONT");
  await starting.serving();
  expect(starting.log).toContain("initial corruption checking passed");
});

test("a member with other data than the rest does not start", async () => {
  cluster = await create();
  const odd = cluster.at(0);
  const { dataDir } = odd.spec;
  await startWith("of an earlier cluster with the same ids");
  await cluster.stopProcesses();
  renameSync(dataDir, `${dataDir}.earlier`);
  for (const member of cluster.members) member.wipe();
  await startWith("of this one");
  await odd.stop();
  odd.wipe();
  renameSync(`${dataDir}.earlier`, dataDir);
  odd.launch();
  await expect(odd.serving()).rejects.toThrow("found data inconsistency with peers");
});
