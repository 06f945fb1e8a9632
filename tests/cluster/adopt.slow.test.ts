import { createPrng } from "@kvorum/base";
import { expect, onTestFinished } from "vitest";
import { eventually, idOf, kvorumOn, settled, TestCluster } from "../support/cluster.ts";
import { RecordedLoad } from "../support/cluster-load.ts";
import type { ClusterMember } from "../support/cluster-member.ts";
import {
  ADOPT,
  convertToEtcd,
  etcdOf,
  fingerprintOf,
  versionsAt,
} from "../support/etcd-adoption.ts";
import { checkLinearizability } from "../support/linearizability.ts";
import { kv, maintenance, cluster as membership, put } from "../support/rpc.ts";
import { takenInTurn } from "../support/turns.ts";

/** Three members of the real etcd become Kvorum on their own directories, under writes. */

const ENGINES = ["lmdb", "leveldb", "lmdb"];
/** Each step of a test comes after so many writes, and etcd makes a snapshot after most. */
const WRITES = 30;
const TIMEOUT_MS = 300_000;

async function underLoad(path: string) {
  const etcd = { kind: "etcd", path } as const;
  const args = ["--snapshot-count", `${1.5 * WRITES}`];
  const cluster = await TestCluster.start({ programs: [etcd, etcd, etcd], args });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const ids = await Promise.all(cluster.members.map(idOf));
  const load = new RecordedLoad({ cluster, prng: createPrng(1), prefix: "k/" });
  onTestFinished(() => load.abandon());
  return {
    cluster,
    progress: () => load.progress(WRITES, 60_000),
    launchKvorum(member: ClusterMember) {
      const program = kvorumOn(ENGINES[cluster.members.indexOf(member)]!);
      Object.assign(member.spec, { program, args: [...args, ADOPT] });
      member.launch();
    },
    launchEtcd(member: ClusterMember) {
      Object.assign(member.spec, { program: etcd, args });
      member.launch();
    },
    async expectSameMembers() {
      await cluster.equalHash();
      expect(await Promise.all(cluster.members.map(idOf))).toEqual(ids);
    },
    async expectNothingLost() {
      await load.finish();
      expect(checkLinearizability(load.history)).toMatchObject({ isLinearizable: true });
    },
  };
}

function reaches({ members }: TestCluster, version: string) {
  return eventually(`version ${version} on all members`, 60_000, async () => {
    for (const { clientUrl } of members) {
      const { etcdcluster, storage } = await versionsAt(clientUrl);
      if (etcdcluster !== version || storage !== version) return undefined;
    }
    return true;
  });
}

/** Leaves records of a learner that came and went, in the database and in the log. */
async function addAndRemoveLearner(cluster: TestCluster): Promise<void> {
  // etcd's leader silently drops a change while it has not applied the one before. A follower may
  // respond to that one earlier.
  const { rpc } = await cluster.leader();
  const request = { peerURLs: ["http://127.0.0.1:1"], isLearner: true };
  const { member } = await settled(() => rpc.call(membership.memberAdd, request));
  // etcd 3.5's leader responds before its Raft knows that the change is applied. The response to
  // a later write proves that it does.
  await rpc.call(kv.put, put({ key: Buffer.from("after-learner") }));
  await settled(() => rpc.call(membership.memberRemove, { ID: member!.ID }));
}

for (const release of takenInTurn(["3.7", "3.6"] as const)) {
  const etcd = etcdOf(release);
  etcd.test(
    `members of etcd ${release} are adopted one by one, and go back`,
    async () => {
      const { cluster, ...steps } = await underLoad(etcd.path);
      await reaches(cluster, `${release}.0`);
      if (release === "3.6") await addAndRemoveLearner(cluster);
      for (const [i, member] of cluster.members.entries()) {
        await member.stop(i === 1 ? "SIGKILL" : "SIGTERM");
        await steps.progress();
        steps.launchKvorum(member);
        await member.serving();
        expect(member.log).toContain("adopted the data directory of etcd");
        await steps.expectSameMembers();
      }
      await reaches(cluster, "3.7.0");
      if (release === "3.6") {
        await cluster.at(0).rpc.call(maintenance.downgrade, { action: 1, version: "3.6" });
        await reaches(cluster, "3.6.0");
      }
      for (const [i, member] of cluster.members.entries()) {
        await steps.progress();
        await member.stop(i === 2 && release === "3.7" ? "SIGKILL" : "SIGTERM");
        expect(await convertToEtcd(member.spec.dataDir)).toContain(`etcd ${release} `);
        steps.launchEtcd(member);
        await member.serving();
        await steps.expectSameMembers();
      }
      await steps.progress();
      await steps.expectNothingLost();
      await steps.expectSameMembers();
    },
    TIMEOUT_MS,
  );
}

const etcd35 = etcdOf("3.5");
etcd35.test(
  "etcd 3.5 is refused while a peer runs, and adopted when all stop together",
  async () => {
    const { cluster, ...steps } = await underLoad(etcd35.path);
    await steps.progress();
    await addAndRemoveLearner(cluster);
    const first = cluster.at(0);
    await first.stop();
    const before = fingerprintOf(first.spec.dataDir);
    steps.launchKvorum(first);
    await expect(first.serving()).rejects.toThrow("does not serve");
    expect(first.log).toMatch(/still runs etcd \\"3\.5\.\d+\\".*Stop all members/);
    expect(fingerprintOf(first.spec.dataDir)).toEqual(before);

    await steps.progress();
    await cluster.stopProcesses("SIGKILL");
    for (const member of cluster.members) steps.launchKvorum(member);
    await Promise.all(cluster.members.map((member) => member.serving()));
    await steps.progress();
    await reaches(cluster, "3.7.0");
    await steps.expectNothingLost();
    await steps.expectSameMembers();
  },
  TIMEOUT_MS,
);
