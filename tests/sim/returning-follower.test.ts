import { ApiError, etcdserverpb } from "@kvorum/api";
import { expect, test } from "vitest";
import { SimulatedCluster } from "./cluster/simulated-cluster.ts";
import { World } from "./cluster/world.ts";

const { put } = etcdserverpb.KVDefinition.methods;

/** The leader keeps its whole log, so the follower gets entries rather than a snapshot. */
const FLAGS = {
  snapshotCountEntries: 10_000,
  snapshotCatchUpEntries: 1_000_000,
  walSegmentBytes: 1 << 20,
};
const DISK_BYTES = 8_000_000;
const VALUE = Buffer.alloc(100_000, 1);

test("a follower catches up on more entries than its disk holds, also across kills", async () => {
  const world = new World(1);
  const cluster = new SimulatedCluster(world, { size: 3, hasDamage: false });
  const until = async (isDone: () => boolean) => {
    for (let ms = 0; !isDone(); ms += 10) {
      expect(ms).toBeLessThan(120_000);
      await world.run(10);
    }
  };
  for (const machine of cluster.machines) machine.start(FLAGS);
  await until(() => cluster.serving.length === 3);
  const leader = cluster.leader!;
  const follower = cluster.machines.find((machine) => machine !== leader)!;
  follower.crash("keep");
  follower.node.fileSystem.setCapacity(DISK_BYTES);
  for (let bytes = 0; bytes < 2 * DISK_BYTES; bytes += VALUE.length) {
    const call = cluster.call(leader, "KV", put, { key: Buffer.from("key"), value: VALUE });
    expect(await world.finish(call)).not.toBeInstanceOf(ApiError);
  }
  const last = leader.member!.consensus.node.lastIndex;
  const snapshots: unknown[] = [];
  cluster.events.on("step", (_, { snapshot }) => snapshot && snapshots.push(snapshot));
  for (const index of [last / 3, (2 * last) / 3, last]) {
    follower.crash("keep");
    follower.start(FLAGS);
    await until(() => (follower.member?.applyLoop.appliedIndex ?? 0) >= index);
  }
  expect(snapshots).toEqual([]);
});
