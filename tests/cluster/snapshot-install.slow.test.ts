import { scaled, testSeed } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { serverLimits } from "../../packages/server/src/shared/limits.ts";
import { eventually, idOf, kvorumOn, settled, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";
import { PeerNetwork } from "../support/cluster-network.ts";
import { EmbeddedCluster } from "../support/embedded-cluster.ts";
import { runInstallRounds } from "../support/install-rounds.ts";
import { cluster as clusterApi, deleteRange, kv, put, range } from "../support/rpc.ts";
import { takenInTurn } from "../support/turns.ts";

/**
 * Followers that take snapshots of the leader under load and are killed meanwhile, on each engine.
 * KVORUM_INSTALL_BACKENDS says on which engines.
 */

const seed = testSeed();
const engines =
  process.env.KVORUM_INSTALL_BACKENDS?.split(",") ?? takenInTurn(["lmdb", "leveldb", "sqlite"]);
const SECONDS_PER_ROUND_MAX = 300;
const PUTS = 30;

useSmallSegments();

for (const [i, engine] of engines.entries()) {
  // In a second round another member is away, after a snapshot was sent; the seed says on which engine.
  const rounds = i === seed % engines.length ? Math.ceil(scaled(1) / 2) : 1;
  test(
    `interrupted snapshot installs on ${engine} lead to the leader's content (seed ${seed})`,
    async () => {
      const onRound = (line: string) => console.log(line);
      const report = await runInstallRounds({ engine, rounds, seed, onRound });
      console.log(`${engine}: ${JSON.stringify(report)}`);
      expect(report.begun + report.resumed).toBeGreaterThan(0);
    },
    (1 + rounds) * SECONDS_PER_ROUND_MAX * 1000,
  );
}

test("a leader sends a snapshot amid entries that write nothing", async () => {
  const cluster = await TestCluster.start({
    programs: [kvorumOn("lmdb")],
    args: ["--snapshot-count", "20", "--snapshot-catchup-entries", "1"],
  });
  try {
    const leader = cluster.at(0);
    const key = Buffer.from("k");
    for (let i = 0; i < PUTS; i++) await leader.rpc.call(kv.put, put({ key, value: key }));
    await expect.poll(() => leader.log).toContain("saved snapshot to disk");
    const learner = await cluster.make(kvorumOn("lmdb"));
    const request = { peerURLs: [learner.peerUrl], isLearner: true };
    await settled(() => leader.rpc.call(clusterApi.memberAdd, request));
    const { initialCluster } = cluster;
    learner.launch({ initialCluster, state: "existing", token: "etcd-cluster-1" });
    const absent = deleteRange({ key: Buffer.from("absent") });
    await eventually("learner with the leader's content", 60_000, async () => {
      // Moves the applied index on and leaves the engine nothing to commit.
      await leader.rpc.call(kv.deleteRange, absent);
      const { kvs } = await learner.rpc.call(kv.range, range({ key, serializable: true }));
      return kvs[0]?.version === PUTS ? true : undefined;
    });
    await expect.poll(() => leader.log).toContain("sent database snapshot");
    const [beforeSnapshot] = learner.log.split("receiving database snapshot");
    expect(beforeSnapshot, "it dials the leader at once").toContain("added remote peer");
    expect(learner.log).not.toContain("removed remote peer");
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 120_000);

test("a follower that was away gets what the leader has in its log alone", async () => {
  const cluster = await TestCluster.start({ programs: Array(3).fill(kvorumOn("lmdb")) });
  try {
    const follower = await cluster.follower();
    await follower.stop();
    const leader = await cluster.leader();
    // More than the 16 MiB that a leader keeps in memory, and fewer entries than make a snapshot.
    for (let i = 0; i < 20; i++) {
      const value = Buffer.alloc(1_000_000, `${i}`);
      await leader.rpc.call(kv.put, put({ key: Buffer.from(`k${i}`), value }));
    }
    // What a start finds in its log it may leave there, too.
    const others = cluster.running();
    await cluster.stopProcesses();
    for (const member of [...others, follower]) member.launch();
    await cluster.equalHash();
    expect(follower.log).not.toContain("applied snapshot");
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 120_000);

test("a leader keeps its log for a follower that is connected and behind", async () => {
  const network = new PeerNetwork();
  const cluster = await TestCluster.start({
    programs: Array(3).fill(kvorumOn("lmdb")),
    args: ["--snapshot-count", "20", "--snapshot-catchup-entries", "1", STEADY_LEADER],
    network,
  });
  try {
    const [leader, follower] = [await cluster.leader(), await cluster.follower()];
    await cluster.equalHash();
    const id = (await idOf(follower)).toString(16);
    network.lose([{ to: { port: follower.spec.advertisedPeerPort, id } }]);
    // They go together, since the follower ends a connection on which it hears nothing for long.
    const request = put({ key: Buffer.from("k") });
    await Promise.all(Array.from({ length: PUTS }, () => leader.rpc.call(kv.put, request)));
    await expect.poll(() => leader.log).toContain("saved snapshot to disk");
    network.heal();
    await cluster.equalHash();
    expect(follower.log).not.toContain("applied snapshot");
    expect(leader.log).toContain("keeping the log for a follower that is behind");
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 120_000);

test("the members of a large store are started again without a snapshot", async () => {
  // Any store counts as large.
  const share = vi.spyOn(serverLimits, "lagStoreShare", "get").mockReturnValue(1e9 as never);
  onTestFinished(() => share.mockRestore());
  const cluster = await EmbeddedCluster.reserve(3);
  const flags = {
    "initial-cluster": cluster.initialCluster(),
    "snapshot-count": 5,
    "snapshot-catchup-entries": 3,
  };
  const members = await Promise.all([0, 1, 2].map((i) => cluster.start(i, { flags })));
  for (const role of ["follower", "leader"]) {
    const away = await eventually(`a ${role}`, 60_000, async () => {
      const statuses = await Promise.all(members.map(({ client }) => client.maintenance.status()));
      const leader = statuses.findIndex(({ header, leader }) => header.memberId === leader);
      if (leader < 0) return undefined;
      return role === "leader" ? leader : (leader + 1) % 3;
    });
    await members[away]!.stop();
    for (let i = 0; i < PUTS; i++) await members[(away + 1) % 3]!.client.kv.put("k", "");
    members[away] = await cluster.start(away, { flags });
    const hashes = members.map(async ({ client }) => {
      const { header } = await client.kv.get("k");
      return (await client.maintenance.hashKv(header.revision)).hash;
    });
    expect(new Set(await Promise.all(hashes)).size).toBe(1);
    expect(cluster.logs[away], role).not.toContain("applied snapshot");
  }
  expect(cluster.logs.join()).toContain("keeping the log for a follower that is behind");
}, 120_000);

test("an engine's compression does not shorten the time that a member may be away", async () => {
  // The member lacks one or two segments of 2 MB. The records have 8 MB, the engine's file far less.
  const share = vi.spyOn(serverLimits, "lagStoreShare", "get").mockReturnValue(1 as never);
  onTestFinished(() => share.mockRestore());
  const cluster = await EmbeddedCluster.reserve(3);
  const flags = {
    "initial-cluster": cluster.initialCluster(),
    backend: "lmdb?values=zstd",
    "snapshot-count": 5,
    "snapshot-catchup-entries": 3,
  };
  const members = await Promise.all([0, 1, 2].map((i) => cluster.start(i, { flags })));
  const { kv } = members[0]!.client;
  for (let i = 0; i < 8; i++) await kv.put(`large${i}`, Buffer.alloc(1e6));
  await members[2]!.client.kv.get("k");
  await members[2]!.stop();
  for (let i = 0; i < PUTS; i++) await kv.put("k", "");
  const back = await cluster.start(2, { flags });
  await back.client.kv.get("k");
  expect(cluster.logs[2]).not.toContain("applied snapshot");
}, 120_000);

/** An engine that forgets is built anew from the db file at each start. */
const FORMS = {
  lmdb: { leveldb: "records", sqlite: "records", memory: undefined },
  leveldb: { leveldb: "files", lmdb: "records" },
};

test.each(Object.entries(FORMS))(
  "a store of %s is sent to others in the quickest format",
  async (from, forms) => {
    const cluster = await TestCluster.start({
      programs: [kvorumOn(from)],
      args: ["--snapshot-count", "20", "--snapshot-catchup-entries", "1", "--max-learners", "3"],
    });
    try {
      const { rpc } = cluster.at(0);
      for (let i = 0; i < PUTS; i++) {
        const value = Buffer.alloc(i * 10_000, `${i}`);
        await rpc.call(kv.put, put({ key: Buffer.from(`k${i}`), value }));
      }
      await expect.poll(() => cluster.at(0).log).toContain("saved snapshot to disk");
      const everything = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]), serializable: true };
      const { kvs: expected } = await rpc.call(kv.range, range(everything));
      for (const [engine, form] of Object.entries(forms)) {
        const learner = await cluster.join(kvorumOn(engine), { isLearner: true });
        const found = await eventually(`${engine} with the leader's content`, 60_000, async () => {
          const { kvs } = await learner.rpc.call(kv.range, range(everything));
          return kvs.length === PUTS ? kvs : undefined;
        });
        expect(found).toEqual(expected);
        await expect.poll(() => learner.log).toContain("applied snapshot");
        expect(/"form":"(\w+)"/.exec(learner.log)?.[1], engine).toBe(form);
        expect(learner.log).not.toContain("failed to save");
      }
    } finally {
      await cluster.stop("SIGKILL");
    }
  },
  300_000,
);
