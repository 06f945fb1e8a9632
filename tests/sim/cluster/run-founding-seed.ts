import { hexId } from "@kvorum/base";
import {
  BackedUpCluster,
  CRASH_MODES,
  dropRandomNames,
  RESTORING,
  WAIT_MS,
} from "./backed-up-cluster.ts";
import type { Machine } from "./machine.ts";
import { type SeedOptions, stuck } from "./run-seed.ts";
import { World } from "./world.ts";

const DISASTERS = 3;

/**
 * Founds a cluster of three with --join and a backup, and takes it through disasters in which its
 * members look empty. No member may ever serve less than the cluster had, or another cluster's keys.
 * @returns how often each path of interest was reached
 */
export async function runFoundingSeed(seed: number, { trace }: SeedOptions) {
  const world = new World(seed, trace);
  const run = new FoundingRun(world);
  await run.found();
  const disasters = [run.loseDisks, run.loseDisks, run.mountLate, run.meetStranger];
  for (let i = 0; i < DISASTERS; i++) await world.pick(disasters)!.call(run);
  if (seed % 2 === 0) await run.doubtArchive();
  dropRandomNames(trace);
  return world.reached;
}

class FoundingRun {
  readonly #world: World;
  readonly #site: BackedUpCluster;

  constructor(world: World) {
    this.#world = world;
    this.#site = new BackedUpCluster(world);
  }

  async found(): Promise<void> {
    const world = this.#world;
    const { names, balancers } = this.#site.cluster.network;
    const addresses = this.#site.machines.map(({ url }) => new URL(url).hostname);
    balancers.set("http://10.0.1.1:2380", this.#site.joinUrls);
    const joinUrls = [world.pick(["http://service:2380", "http://10.0.1.1:2380"])!];
    const hasAllAddresses = world.chance(0.5);
    for (const [i, machine] of this.#site.machines.entries()) {
      names.set("service", hasAllAddresses ? addresses : addresses.slice(0, i + 1));
      machine.start({ joinUrls });
      await this.#site.nobodyStarts(`with --join ${joinUrls}`, 6_000);
    }
    world.reach(joinUrls[0]!.includes("service") ? "waits at a name" : "waits at a balancer");
    this.#site.crashAll();
    if (world.chance(0.5)) {
      // Nothing listens at the IPv6 addresses.
      for (const [i, address] of addresses.entries()) names.set(`m${i}`, [`fd00::${i}`, address]);
      this.#site.joinUrls = addresses.map((_, i) => `http://m${i}:2380`);
      world.reach("listed by host names");
    }
    await this.#site.serve();
    // A URL that proves nothing still leads to a cluster that runs.
    const emptied = world.pick(this.#site.machines)!;
    emptied.wipe();
    emptied.start({ joinUrls });
    await this.#site.serve();
  }

  /** All disks are lost, and the power fails during the restore. */
  async loseDisks(): Promise<void> {
    const world = this.#world;
    const { target, unmounted } = this.#site.backup;
    await this.#site.archive();
    for (const machine of this.#site.machines) machine.wipe();
    const obstacle = world.pick(["no flag", "target down", "one share", "all shares", "none"])!;
    if (obstacle !== "none") {
      target.isDown = obstacle === "target down";
      const count = { "one share": 1, "all shares": 3 }[obstacle] ?? 0;
      for (const { url } of this.#site.machines.slice(0, count)) unmounted.add(url);
      const flags = obstacle === "all shares" ? RESTORING : { restoresFromBackup: count > 0 };
      this.#site.startAll(flags);
      await this.#site.nobodyStarts(`beside its backup (${obstacle})`);
      world.reach(`waits beside the backup: ${obstacle}`);
      this.#site.crashAll();
      target.isDown = false;
      unmounted.clear();
    }
    const founder = this.#site.machines[0]!;
    for (const after of ["restoring from the backup", "founding a cluster from the backup"]) {
      if (world.chance(0.3)) continue;
      await this.#site.untilLogged(after, RESTORING);
      await world.run(world.prng.float() * 40 * founder.diskLatencyMsMax);
      world.reach(`crash after "${after}"`);
      founder.crash(world.pick(CRASH_MODES)!);
    }
    const before = this.#site.revision;
    await this.#site.serve(RESTORING);
    if (this.#site.revision < before + 1_000) throw new Error("the revision has not jumped");
    world.reach(before > 1_000 ? "restored again" : "restored");
  }

  /** All volumes are mounted late, the first during the restore. The archive lacks some writes. */
  async mountLate(): Promise<void> {
    const world = this.#world;
    await this.#site.archive();
    this.#site.backup.target.isDown = true;
    await this.#site.write();
    const ids = () => this.#site.machines.map(({ member }) => hexId(member!.id)).join();
    const before = ids();
    this.#site.crashAll();
    this.#site.backup.latencyMs = 200;
    this.#site.backup.target.isDown = false;
    for (const machine of this.#site.machines) await world.finish(machine.unmount());
    await this.#site.untilLogged("restoring from the backup", RESTORING);
    const first = world.pick(this.#site.machines)!;
    await this.#mount(first);
    await this.#site.run(WAIT_MS);
    const other = this.#site.machines.find((machine) => machine !== first && machine.member);
    if (other || !first.member) throw stuck(this.#site.cluster, "has overlooked a mounted volume");
    for (const machine of this.#site.machines) if (machine !== first) machine.mount();
    this.#site.backup.latencyMs = 5;
    await this.#site.serve(RESTORING);
    if (ids() !== before) throw new Error("a member was replaced although it had its data");
    world.reach(first === this.#site.machines[0] ? "founder's volume appears" : "a volume appears");
  }

  /** An emptied member's list is outdated, and names only a member of another cluster. */
  async meetStranger(): Promise<void> {
    const world = this.#world;
    const stranger = this.#site.cluster.addMachine({ backup: undefined });
    const joinUrls = [stranger.url];
    stranger.start({ joinUrls, initialClusterState: "new" });
    await this.#site.until(() => stranger.serving !== undefined, "has no stranger");
    const emptied = world.pick(this.#site.machines)!;
    emptied.wipe();
    // Its own cluster's first call comes late.
    for (const { url } of this.#site.machines) this.#site.cluster.network.cut(url, emptied.url);
    emptied.start({ joinUrls });
    await this.#site.run(1_000);
    this.#site.cluster.network.heal();
    await this.#site.run(WAIT_MS);
    if (emptied.member) throw new Error(`${emptied.url} has joined a stranger`);
    world.reach("waits beside a stranger");
    stranger.crash("keep");
    await this.#site.serve();
  }

  /** The archive is damaged, or a cluster that the empty members can't reach still writes to it. */
  async doubtArchive(): Promise<void> {
    const world = this.#world;
    const { objects } = this.#site.backup.target;
    await this.#site.archive();
    const drill = this.#site.cluster.addMachine();
    const flags = { ...RESTORING, joinUrls: [drill.url] };
    const isGrowing = world.chance(0.5);
    if (!isGrowing) {
      this.#site.crashAll();
      const last = [...objects.keys()].findLast((name) => /\/(log|parts)\//.test(name))!;
      objects.set(last, objects.get(last)!.subarray(1));
    }
    drill.start(flags);
    for (let ms = 0; ms < 2 * WAIT_MS; ms += 2_000) {
      if (isGrowing) await this.#site.write();
      await this.#site.run(2_000);
    }
    const reason = this.#site.cluster.network.empties.get(drill.url)?.reason ?? "it has started";
    if (!reason.includes("kvorumutl backup restore")) throw new Error(`in doubt, ${reason}`);
    world.reach(isGrowing ? "waits at a growing archive" : "waits at a damaged archive");
  }

  async #mount(machine: Machine): Promise<void> {
    machine.mount();
    const presence = this.#site.cluster.network.empties.get(machine.url)!.presence("");
    if (await this.#world.finish(presence.catch(() => undefined)))
      throw new Error(`${machine.url} says that it is empty, although its data are mounted`);
  }
}
