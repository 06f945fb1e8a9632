import { ApiError, etcdserverpb } from "@kvorum/api";
import type { CrashMode } from "@kvorum/base";
import type { Machine } from "./machine.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import type { World } from "./world.ts";

const { memberAdd, memberRemove, memberPromote } = etcdserverpb.ClusterDefinition.methods;
const { moveLeader } = etcdserverpb.MaintenanceDefinition.methods;

/** Log lines that begin a step with several writes. A crash at a random time rarely hits those. */
const CRASH_POINTS = new Map([
  ["applying snapshot", 0.3],
  ["Recovering from snapshot backend", 0.2],
  ["triggering snapshot", 0.01],
  ["added member", 0.02],
  ["removed member", 0.1],
  ["founding a cluster, since no member of --join has data", 0.2],
  ["joining a cluster", 0.15],
  ["replacing a member that has lost its data", 0.25],
  ["admitted a member", 0.05],
  ["sending the store for a repair", 0.15],
]);

/** Does to a cluster what networks, hardware and operators do. */
export class Faults {
  readonly #world: World;
  readonly #cluster: SimulatedCluster;
  readonly #size: number;
  #isOver = false;

  constructor(world: World, cluster: SimulatedCluster) {
    this.#world = world;
    this.#cluster = cluster;
    this.#size = cluster.machines.length;
    cluster.events.on("log", (machine, message) => {
      if (message === "applied snapshot") this.#snapshotInstalled();
      if (!world.chance(CRASH_POINTS.get(message) ?? 0)) return;
      world.clock.after(world.prng.float() * 12 * machine.diskLatencyMsMax, () => {
        if (this.#isOver) return;
        world.reach(`crash after "${message}"`);
        this.crash(machine);
      });
    });
  }

  /** Whether `end` or `recoverAll` was called. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** Injects one fault. Earlier ones may still be in effect. */
  inject({ keepsMembers = false } = {}): void {
    const world = this.#world;
    const { network, machines, leader } = this.#cluster;
    const victim = (world.chance(0.5) ? leader : undefined) ?? world.pick(machines)!;
    const others = machines.filter((machine) => machine !== victim);
    const draw = world.prng.below(keepsMembers ? 78 : 100);
    const how = world.pick(["cut", "reject"] as const)!;
    if (draw < 16) this.crash(victim);
    else if (draw < 19) for (const machine of machines) this.crash(machine);
    else if (draw < 30) victim.stop();
    else if (draw < 42) this.partition([victim], others, how);
    else if (draw < 48) this.partition([victim, others[0]!], others.slice(1), how);
    else if (draw < 52) this.partition([victim], [world.pick(others)!], how);
    else if (draw < 55) for (const { url } of others) network[how](victim.url, url);
    else if (draw < 58) for (const { url } of others) network[how](url, victim.url);
    else if (draw < 70) {
      network.lossRate = world.pick([0.01, 0.05, 0.2])!;
      network.repeatRate = world.pick([0, 0.05, 0.2])!;
    } else if (draw < 78) this.#moveLeader().catch(world.fail);
    else this.#changeMembers(victim).catch(world.fail);
  }

  /** Undoes some of the faults. */
  recoverSome(): void {
    if (this.#world.chance(0.5)) this.#cluster.network.heal();
    for (const machine of this.#cluster.machines) if (this.#world.chance(0.6)) machine.start();
  }

  /** There are no more crashes after it. */
  end(): void {
    this.#isOver = true;
  }

  /** Undoes all faults; there are no more after it. */
  recoverAll(): void {
    if (!this.#isOver) this.#cluster.network.heal();
    this.#isOver = true;
    for (const machine of this.#cluster.members) machine.start();
  }

  /** A new term makes a member repeat lost proposals, but not those that a snapshot may hold. */
  #snapshotInstalled(): void {
    const world = this.#world;
    world.reach("snapshot installed");
    if (this.#isOver || !world.chance(0.5)) return;
    world.clock.after(world.prng.below(200), () => void this.#moveLeader().catch(world.fail));
  }

  /** @returns the mode, which is drawn */
  crash(machine: Machine): CrashMode {
    const mode = this.#world.pick(["drop", "tear", "keep"] as const)!;
    this.#world.reach("crash");
    machine.crash(mode);
    if (this.#world.chance(0.3)) {
      this.#world.clock.after(5 + this.#world.prng.below(300), () => machine.start());
    }
    return mode;
  }

  partition(
    left: readonly Machine[],
    right: readonly Machine[],
    how: "cut" | "reject" = "cut",
  ): void {
    this.#world.reach(how === "cut" ? "partition" : "rejecting partition");
    for (const one of left) {
      for (const other of right) {
        this.#cluster.network[how](one.url, other.url);
        this.#cluster.network[how](other.url, one.url);
      }
    }
  }

  async #moveLeader(): Promise<void> {
    const { leader } = this.#cluster;
    if (leader?.serving === undefined) return;
    const { id, cluster } = leader.serving;
    const targetID = this.#world.pick(cluster.voters().filter((voter) => voter.id !== id))?.id;
    if (targetID === undefined) return;
    const outcome = await this.#cluster.call(leader, "Maintenance", moveLeader, { targetID });
    if (!(outcome instanceof ApiError)) this.#world.reach("leader moved");
  }

  /** Keeps the number of members within one of the cluster's first size. */
  async #changeMembers(victim: Machine): Promise<void> {
    const world = this.#world;
    const cluster = this.#cluster;
    const asked = world.pick(cluster.serving);
    if (asked === undefined) return;
    const members = asked.serving!.cluster.members();
    const learner = members.find(({ isLearner }) => isLearner);
    const count = (path: string, outcome: unknown) => {
      if (!(outcome instanceof ApiError)) world.reach(path);
    };
    if (learner !== undefined && world.chance(0.8)) {
      const ID = learner.id;
      count("learner promoted", await cluster.call(asked, "Cluster", memberPromote, { ID }));
    } else if (members.length + world.prng.below(2) <= this.#size) {
      const request = { peerURLs: [cluster.newUrl()], isLearner: world.chance(0.5) };
      count("member added", await cluster.call(asked, "Cluster", memberAdd, request));
    } else {
      const { id: ID } = members.find(({ peerUrls }) => peerUrls[0] === victim.url) ?? members[0]!;
      count("member removed", await cluster.call(asked, "Cluster", memberRemove, { ID }));
    }
  }
}
