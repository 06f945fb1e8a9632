import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished } from "vitest";
import { asRoot, enableAuth } from "../support/backup.ts";
import { archived, Load, programsWith, restoredState } from "../support/backup-drill.ts";
import { idOf, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";
import { whyNotMixed } from "../support/etcd-release.ts";
import { findEtcd } from "../support/processes.ts";
import { maintenance } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";

testUnless(whyNotMixed())("a follower uploads while etcd leads, in the same timeline", async () => {
  const url = `file://${scratchDirectory("backup")}`;
  const [kvorum] = programsWith(["--backup-url", url]);
  const etcd = { kind: "etcd", path: findEtcd()! } as const;
  const cluster = await TestCluster.start({
    programs: [kvorum!, etcd],
    args: ["--bcrypt-cost", "4", STEADY_LEADER],
  });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const ids = await Promise.all(cluster.members.map(idOf));
  await (await cluster.leader()).rpc.call(maintenance.moveLeader, { targetID: ids[0]! });
  await archived(cluster, 1);
  await cluster.at(0).rpc.call(maintenance.moveLeader, { targetID: ids[1]! });
  await enableAuth(cluster.at(1).rpc);
  const load = new Load(cluster);
  await load.run({ states: 8, durationMs: 3_000 });
  await archived(cluster, load.states.at(-1)!.revision);
  await (await asRoot(cluster.at(1).rpc))(maintenance.moveLeader, { targetID: ids[0]! });
  await load.run({ states: 2, durationMs: 500 });
  const last = load.states.at(-1)!;
  await archived(cluster, last.revision);
  expect(await restoredState([url], last.revision, "lmdb")).toEqual(last);
});
