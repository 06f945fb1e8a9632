import { ApiError, etcdserverpb } from "@kvorum/api";
import { testSeeds } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { putOf } from "./cluster/clients.ts";
import type { Machine } from "./cluster/machine.ts";
import { SimulatedCluster } from "./cluster/simulated-cluster.ts";
import { World } from "./cluster/world.ts";

/** What a stop and a restart cost a cluster. All durations are simulated, so a run is exact. */

const kv = etcdserverpb.KVDefinition.methods;
const SEEDS = testSeeds(2, { fixed: 1 });
const SETTINGS = { heartbeatIntervalMs: 100, preVote: true, initialElectionTickAdvance: true };

async function started(seed: number, size = 3) {
  const world = new World(seed);
  const machine = { diskLatencyMsMax: 1 };
  const cluster = new SimulatedCluster(world, { size, hasDamage: false, latencyMs: 0.5, machine });
  const until = async (isDone: () => boolean) => {
    const startMs = world.clock.nowMs();
    while (!isDone() && world.clock.nowMs() - startMs < 30_000) await world.run(5);
    expect(isDone()).toBe(true);
    return world.clock.nowMs() - startMs;
  };
  const startAll = () => {
    for (const each of cluster.machines) each.start(SETTINGS);
  };
  startAll();
  await until(() => cluster.serving.length === size);
  await world.run(1_000);
  const leader = cluster.leader!;
  const followers = cluster.machines.filter((each) => each !== leader);
  const term = () => cluster.leader!.member!.consensus.node.term;
  const put = async (at: Machine) => {
    const outcome = await world.finish(cluster.call(at, "KV", kv.put, putOf("key", "value")));
    expect(outcome).not.toBeInstanceOf(ApiError);
  };
  return { world, cluster, leader, followers, startAll, until, term, put };
}

test.each(SEEDS.flatMap((seed) => [3, 5].map((size) => ({ seed, size }))))(
  "$size members that restart together elect a leader as soon as they connect (seed $seed)",
  async ({ seed, size }) => {
    const { cluster, startAll, until, term } = await started(seed, size);
    const before = term();
    for (const each of cluster.machines) each.crash("keep");
    startAll();
    await until(() => cluster.machines.every(({ member }) => member !== undefined));
    // A dial is repeated after 100 ms. The skipped ticks alone would leave 200 to 1,100 ms.
    expect(await until(() => cluster.leader !== undefined)).toBeLessThan(150);
    expect(term()).toBe(before + 1);
  },
);

test.each(SEEDS)(
  "the next member takes its turn if the first lacks entries (seed %i)",
  async (seed) => {
    const { cluster, followers, leader, until, put } = await started(seed);
    const [first, second] = followers.sort((a, b) => (a.member!.id < b.member!.id ? -1 : 1));
    first!.crash("keep");
    await put(leader);
    for (const each of [leader, second!]) each.crash("keep");
    for (const each of followers) each.start(SETTINGS);
    await until(() => followers.every(({ member }) => member !== undefined));
    expect(await until(() => cluster.leader === second)).toBeLessThan(250);
  },
);

test.each(SEEDS)("a follower that restarts leaves its leader in office (seed %i)", async (seed) => {
  const { cluster, leader, followers, until, term } = await started(seed);
  const before = term();
  for (const follower of followers) {
    follower.crash("keep");
    follower.start(SETTINGS);
    await until(() => follower.serving !== undefined);
  }
  expect([cluster.leader === leader, term()]).toEqual([true, before]);
});

test("a stopping leader hands over before its last upload ends, and again if it is re-elected", async () => {
  const { world, cluster, leader, followers, until, put } = await started(1);
  const upload = Promise.withResolvers<void>();
  leader.member!.observe(() => ({ onEntry() {}, stop: () => upload.promise }));
  leader.stop();
  expect(await until(() => followers.includes(cluster.leader!))).toBeLessThan(50);
  await put(followers[0]!);
  await world.run(1_000);

  cluster.leader!.member!.consensus.node.transferLeader(leader.member!.id);
  await until(() => cluster.leader === leader);
  upload.resolve();
  await until(() => !leader.isRunning);
  expect(followers).toContain(cluster.leader);
});

test("a stopping leader takes part in its successor's first commits", async () => {
  const { world, cluster, leader, followers, until, put } = await started(1);
  const [away, successor] = followers;
  away!.crash("keep");
  leader.stop();
  await until(() => cluster.leader === successor);
  await world.run(30);
  await put(successor!);
  await until(() => !leader.isRunning);
});
