import {
  BackedUpCluster,
  CRASH_MODES,
  dropRandomNames,
  RESTORING,
  serves,
} from "./backed-up-cluster.ts";
import type { Machine } from "./machine.ts";
import type { SeedOptions } from "./run-seed.ts";
import { World } from "./world.ts";

/** It outlasts the time for which a sign of life must stand still, and a restore after that. */
const OUTLAST_MS = 45_000;

/**
 * Takes a cluster through one of four situations in which two clusters meet at an archive, and then
 * through the loss of all its disks. No member may ever serve less than its cluster had.
 * @returns how often each path of interest was reached
 */
export async function runOwnerSeed(seed: number, { trace }: SeedOptions) {
  const world = new World(seed, trace);
  const situation = [returningDisks, drill, overlappingInstances, restoreBesideCluster][seed % 4]!;
  const site = new BackedUpCluster(world, { size: situation === overlappingInstances ? 1 : 3 });
  await site.serve({ restoresFromBackup: true });
  await site.archive();
  await situation(world, site, Math.floor(seed / 4));
  await site.archive();
  for (const machine of site.machines) machine.wipe();
  await site.serve(RESTORING);
  dropRandomNames(trace);
  return world.reached;
}

/** An empty member with --restore-from-backup, which can't reach the cluster. */
function startAlone(site: BackedUpCluster): Machine {
  const machine = site.cluster.addMachine();
  machine.start({ ...RESTORING, joinUrls: [machine.url] });
  return machine;
}

/** A drill beside a cluster that writes nothing never starts, not even when that cluster reboots. */
async function drill(world: World, site: BackedUpCluster, turn: number): Promise<void> {
  const { backup, cluster } = site;
  const trouble = ["leader cut off", "no quorum", "target down"][turn % 3]!;
  const { leader } = cluster;
  if (trouble === "leader cut off") backup.cutOff.add(leader!.url);
  if (trouble === "no quorum") {
    const survivor = world.pick(site.machines)!;
    for (const machine of site.machines) if (machine !== survivor) machine.crash("keep");
  }
  const stranger = startAlone(site);
  const expectWait = async (when: string) => {
    await site.run(OUTLAST_MS);
    if (stranger.member) throw new Error(`a drill has taken the archive over ${when}`);
  };
  if (trouble === "target down") {
    await site.run(1_000);
    backup.target.isDown = true;
    await site.run(OUTLAST_MS);
    // The drill is the first to reach the target again.
    for (const { url } of site.machines) backup.cutOff.add(url);
    backup.target.isDown = false;
    await site.run(10_000);
    backup.cutOff.clear();
  }
  await expectWait(`(${trouble})`);
  site.crashAll();
  await expectWait("during a reboot");
  world.reach(`a drill waits: ${trouble}`);
  stranger.crash("keep");
  backup.cutOff.clear();
  await site.serve(RESTORING);
}

/** Two successors start beside a sole member, which goes on writing, and then stops cleanly. */
async function overlappingInstances(world: World, site: BackedUpCluster): Promise<void> {
  let successors = [startAlone(site)];
  for (let round = 0; round < 3; round++) {
    successors.push(startAlone(site));
    await site.run(world.pick([0, 3_000, 15_000])!);
    await site.write();
    if (successors.some(({ member }) => member)) throw new Error("two instances run");
    site.machines[0]!.stop();
    const startMs = world.clock.nowMs();
    await site.until(() => successors.some(serves), "has no successor");
    if (world.clock.nowMs() - startMs > 20_000) throw new Error("the release was not used");
    await site.run(12_000);
    site.machines = successors.filter(({ member }) => member);
    successors = successors.filter(({ member }) => !member);
    if (site.machines.length !== 1) throw new Error("two restores have won");
    site.joinUrls = [site.machines[0]!.url];
    await site.serve(RESTORING);
  }
  for (const machine of successors) machine.crash("keep");
  world.reach("one of two successors wins");
}

/** The volumes come after the members have restored themselves. Only some can reach the target. */
async function returningDisks(world: World, site: BackedUpCluster, turn: number): Promise<void> {
  const { backup, machines } = site;
  const { keys, revision } = site;
  site.crashAll();
  for (const machine of machines) await world.finish(machine.unmount());
  await site.serve(RESTORING);
  await site.archive();
  site.crashAll();
  for (const machine of machines) machine.mount();
  const blind = machines.slice(0, turn % machines.length);
  for (const { url } of blind) backup.cutOff.add(url);
  site.startAll({ restoresFromBackup: world.chance(0.5) });
  // `run` fails if one of them serves its older revision.
  await site.until(() => machines.every(({ serving }) => serving), "does not start");
  await site.run(15_000);
  world.reach(blind.length > 0 ? "fenced by a peer's word" : "fenced");
  backup.cutOff.clear();
  if (turn % 2 === 0) {
    for (const machine of machines) machine.wipe();
    world.reach("emptied for the newer state");
  } else {
    Object.assign(site, { keys, revision });
    await world.finish(backup.of(world.pick(machines)!.member!).claim());
    world.reach("claimed for the older state");
  }
  await site.serve(RESTORING);
}

/** A cluster that can't reach its target is taken for dead. It serves on through a rolling restart. */
async function restoreBesideCluster(world: World, site: BackedUpCluster): Promise<void> {
  const { backup, machines } = site;
  for (const { url } of machines) backup.cutOff.add(url);
  const restored = startAlone(site);
  await site.until(() => serves(restored), "is not restored");
  await site.write();
  backup.cutOff.clear();
  for (const machine of machines) {
    machine.crash(world.pick(CRASH_MODES)!);
    await site.serve(RESTORING);
  }
  const member = () => backup.of(world.pick(machines)!.member!);
  const { isFenced } = await world.finish(member().report());
  if (!isFenced) throw new Error("the cluster doesn't report that it was replaced");
  await site.archive();
  restored.crash("keep");
  await world.finish(member().claim());
  await site.run(12_000);
  world.reach("serves on behind a fence");
}
