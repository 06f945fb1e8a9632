import { afterEach, beforeEach, expect, test } from "vitest";
import { startEmbedded } from "../../packages/server/src/embed.ts";
import { idOf, kvorumOn, settled, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";
import type { ClusterMember } from "../support/cluster-member.ts";
import { cluster as clusterService, kv, put, range } from "../support/rpc.ts";

/** What clients see when a member is removed. */

const KEY = Buffer.from("k");
let cluster: TestCluster;

beforeEach(async () => {
  const args = ["--strict-reconfig-check=false", STEADY_LEADER];
  cluster = await TestCluster.start({ programs: Array(3).fill(kvorumOn("lmdb")), args });
});
afterEach(() => cluster.stop("SIGKILL"));

const remove = (ID: bigint, at: ClusterMember) =>
  settled(() => at.rpc.call(clusterService.memberRemove, { ID }));

test("a leader is replaced without an election time-out, and no write at the others fails", async () => {
  const leader = await cluster.leader();
  const others = cluster.members.filter((member) => member !== leader);
  let goesOn = true;
  const writers = others.map(async ({ rpc }) => {
    let count = 0;
    for (; goesOn; count++) await rpc.call(kv.put, put({ key: KEY }));
    return count;
  });
  await remove(await idOf(leader), others[0]!);
  expect(await leader.exited).toBe(0);
  await others[0]!.rpc.call(kv.put, put({ key: KEY }));
  goesOn = false;
  const [first, second] = await Promise.all(writers);
  const { kvs } = await others[1]!.rpc.call(kv.range, range({ key: KEY }));
  expect(kvs[0]?.version).toBe(first! + second! + 1);
  // A time-out begins with a pre-vote.
  const firstSteps = others.map(({ log }) => /removed member.*?became ([\w-]+)/s.exec(log)?.[1]);
  expect(firstSteps).toContain("candidate");
});

test("a follower responds to the calls that wait for the others", async () => {
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const ID = await idOf(follower);
  const repeat = async (call: () => Promise<unknown>): Promise<string> => {
    try {
      for (;;) await call();
    } catch (error) {
      return String(error);
    }
  };
  const ends = Array.from({ length: 20 }, () => [
    repeat(() => follower.rpc.call(kv.put, put({ key: KEY }))),
    repeat(() => follower.rpc.call(kv.range, range({ key: KEY }))),
  ]);
  await remove(ID, leader);
  expect((await Promise.all(ends.flat())).join()).toContain("etcdserver: server stopped");
  expect(await follower.exited).toBe(0);
});

test("the start of an embedded member that was removed fails, and frees what it held", async () => {
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const ID = await idOf(follower);
  await follower.stop();
  await remove(ID, leader);
  const flags = { "listen-peer-urls": `http://127.0.0.1:${follower.spec.peerPort}` };
  for (let starts = 0; starts < 2; starts++) {
    const start = startEmbedded({ dataDir: follower.spec.dataDir, flags });
    await expect(start).rejects.toThrow("this member was removed from its cluster");
  }
});
