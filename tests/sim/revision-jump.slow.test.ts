import { decodeProposal, etcdserverpb } from "@kvorum/api";
import { type Entry, EntryType, MessageType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { putOf } from "./cluster/clients.ts";
import { restore, snapshotOf } from "./cluster/former-cluster.ts";
import type { Machine } from "./cluster/machine.ts";
import { describeSeeds } from "./cluster/seeds.ts";
import { SimulatedCluster } from "./cluster/simulated-cluster.ts";
import { World } from "./cluster/world.ts";

const { put } = etcdserverpb.KVDefinition.methods;
const { memberAdd } = etcdserverpb.ClusterDefinition.methods;
const SIZE = 3;
const YEAR_MS = 365 * 86_400_000;

/**
 * A cluster is restored from one snapshot, then twice from a snapshot of the restored cluster, and
 * again from the first. Its members start one by one, and lose power around their leader's jump.
 */
describeSeeds({
  name: "a simulated cluster that is restored again and again",
  hasDamage: false,
  seeds: 2,
  preferredSeeds: [8, 1, 3],
  run: runRestores,
  replayed: { path: "proposed again", sizes: [] },
  paths: ["proposed again", "crashed with the entry", "empty founder", "clock ahead"],
});

test("a restored member admits no joiner before its jump", async () => {
  const world = new World(1);
  const source = new SimulatedCluster(world, { size: 1, hasDamage: false });
  await untilAllServe(world, source);
  const { snapshot } = await write(world, source);
  const cluster = new SimulatedCluster(world, { size: 2, hasDamage: false, hasJoin: true });
  const [first, second] = cluster.machines as [Machine, Machine];
  const initialCluster = cluster.machines.map(({ url }) => `${url}=${url}`).join(",");
  const restoreAt = ({ node, url }: Machine) =>
    world.finish(node.restore(snapshot, { url, initialCluster, jumps: true }));
  let logged = "";
  cluster.events.on("log", (machine, _, fields) => {
    if (machine === second) logged += Object.values(fields).join();
  });
  await restoreAt(first);
  for (const machine of cluster.machines) machine.start();
  await world.run(20_000);
  expect([first.serving, second.member]).toEqual([undefined, undefined]);
  expect(logged).toContain("Restore the others from the same snapshot");
  second.wipe();
  await restoreAt(second);
  await untilAllServe(world, cluster);
});

test("a restored member waits for a credible clock", async () => {
  const world = new World(1);
  const source = new SimulatedCluster(world, { size: 1, hasDamage: false });
  await untilAllServe(world, source);
  const { snapshot } = await write(world, source);
  const cluster = new SimulatedCluster(world, { size: 1, hasDamage: false });
  const machine = cluster.machines[0]!;
  const { node, url } = machine;
  await world.finish(node.restore(snapshot, { url, initialCluster: `${url}=${url}`, jumps: true }));
  let logged = "";
  cluster.events.on("log", (_, message) => {
    logged += message;
  });
  const rightMs = world.clock.wallMs();
  world.clock.jumpWall(-rightMs);
  machine.start();
  await world.run(20_000);
  expect(machine.serving).toBeUndefined();
  expect(logged).toContain("the clock shows 1970-01-01");
  world.clock.jumpWall(rightMs);
  await untilAllServe(world, cluster);
  expect(machine.serving!.store.store.currentRevision).toBeGreaterThan(3e12);
});

async function runRestores(seed: number, { trace }: { trace?: string[] | undefined }) {
  const world = new World(seed, trace);
  const source = new SimulatedCluster(world, { size: 1, hasDamage: false });
  await untilAllServe(world, source);
  let last = await write(world, source);
  if (seed % 3 === 0) {
    // The clock is a year ahead for one restore, so that all later stores are ahead of it.
    world.reach("clock ahead");
    world.clock.jumpWall(YEAR_MS);
    last = await runRestored(world, last);
    world.clock.jumpWall(-YEAR_MS);
  }
  const snapshots = [last];
  for (const which of [0, 1, 1, 0]) {
    const from = snapshots[which]!;
    const { jump, ...saved } = await runRestored(world, from);
    expect(jump).toBeGreaterThan(last.revision);
    last = saved;
    snapshots.push(saved);
  }
  return world.reached;
}

async function runRestored(
  world: World,
  { snapshot, revision }: Awaited<ReturnType<typeof write>>,
) {
  const cluster = new SimulatedCluster(world, { size: SIZE, hasDamage: false });
  const restored = cluster.machines.slice(0, world.chance(0.3) ? 2 : SIZE);
  for (const machine of restored) await world.finish(restore(machine, snapshot, { jumps: true }));
  const termsOfJumps = new Set<number>();
  cluster.events.on("step", (_, { type, entries, from }) => {
    const entry = type === MessageType.App ? entries.find(isJump) : undefined;
    if (entry === undefined || termsOfJumps.has(entry.term)) return;
    if (termsOfJumps.add(entry.term).size > 1) world.reach("proposed again");
    const victims = restored.filter(({ member }) => world.chance(member?.id === from ? 0.7 : 0.3));
    world.clock.after(world.pick([0, 3, 30])!, () => {
      for (const victim of victims) victim.crash(world.pick(["drop", "tear", "keep"] as const)!);
      if (victims.length > 0) world.reach("crashed with the entry");
    });
  });
  cluster.events.on("entry", (machine, entry) => {
    if (isJump(entry) && !restored.includes(machine))
      world.fail(new Error(`${machine.url} applies the entry, as etcd could not`));
    // The observer of these entries is where a backup begins.
    if (machine.member!.store.store.currentRevision <= revision)
      world.fail(new Error("the backup saw the store before its jump"));
  });
  const served = new Set<number>();
  const look = () => {
    for (const { serving } of cluster.serving) served.add(serving!.store.store.compactRevision);
  };
  const late = world.chance(0.5) ? cluster.machines.at(-1) : undefined;
  const early = cluster.machines.filter((machine) => machine !== late);
  if (restored.length < SIZE) world.reach("empty founder");
  for (let ms = 0; !early.every(({ serving }) => serving); ms += 50) {
    if (ms > 120_000) throw new Error("the members don't serve");
    const machine = world.pick(early)!;
    if (world.chance(0.2))
      machine.start(restored.includes(machine) ? {} : { initialClusterState: "existing" });
    await world.run(50);
    look();
  }
  await untilAllServe(world, cluster);
  const request = { peerURLs: [cluster.newUrl()], isLearner: true };
  while (cluster.machines.length === SIZE) {
    await world.finish(cluster.call(cluster.serving[0]!, "Cluster", memberAdd, request));
    await untilAllServe(world, cluster);
  }
  look();
  expect([...served], "every member serves after one and the same jump").toHaveLength(1);
  const saved = await write(world, cluster);
  return { jump: [...served][0]!, ...saved };
}

function isJump({ type, data }: Entry): boolean {
  return type === EntryType.Normal && decodeProposal(data).other?.revisionJump !== undefined;
}

async function untilAllServe(world: World, cluster: SimulatedCluster): Promise<void> {
  const flags = cluster.machines.length > 1 ? ({ initialClusterState: "existing" } as const) : {};
  for (let ms = 0; ms === 0 || cluster.serving.length < cluster.machines.length; ms += 250) {
    if (ms > 120_000) throw new Error("the members don't all serve");
    for (const machine of cluster.machines) machine.start(flags);
    await world.run(250);
    cluster.provision();
  }
}

/** Writes, compares the members, saves a snapshot, and ends the cluster. */
async function write(world: World, cluster: SimulatedCluster) {
  const first = cluster.machines[0]!;
  for (const value of ["a", "b"])
    await world.finish(cluster.call(first, "KV", put, putOf("k", value)));
  await world.run(1_000);
  const stores = cluster.machines.map(({ member }) => member!.store.store);
  const hashes = await world.finish(Promise.all(stores.map((store) => store.hashKv(0))));
  for (const hash of hashes) expect(hash).toEqual(hashes[0]);
  const snapshot = await world.finish(snapshotOf(first));
  for (const machine of cluster.machines) machine.crash("keep");
  return { snapshot, revision: stores[0]!.currentRevision };
}
