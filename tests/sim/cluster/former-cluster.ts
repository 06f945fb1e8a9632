import { ApiError, etcdserverpb } from "@kvorum/api";
import { putOf } from "./clients.ts";
import type { Machine } from "./machine.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import type { World } from "./world.ts";

const { put } = etcdserverpb.KVDefinition.methods;
const { memberAdd } = etcdserverpb.ClusterDefinition.methods;

const SIZE = 3;
/** Each step without faults must be through within this time. */
const STEP_MS_MAX = 60_000;

/**
 * A cluster that went on after another one had been made from it, with the same URLs, cluster id
 * and, but for --force-new-cluster, member ids. Its members later serve the repairs of the new
 * cluster, or come among its members as `Strangers`.
 */
export class FormerCluster {
  /** Whether the new cluster was restored from a snapshot of this one. */
  isRestoredFrom = false;
  sharesMemberIds = true;
  readonly #world: World;
  #cluster: SimulatedCluster;
  /** Whether it comes back with a leader. */
  readonly #hasQuorum: boolean;
  /** A snapshot of its last state, which no other cluster has had. */
  #lastSnapshot: Buffer | undefined;
  #writes = 0;

  constructor(world: World) {
    this.#world = world;
    this.#hasQuorum = world.chance(0.5);
    this.#cluster = new SimulatedCluster(world, { size: SIZE, hasDamage: true });
  }

  /** Its stopped member at that URL, unless that one went over to the new cluster. */
  machineAt(url: string): Machine | undefined {
    return this.#cluster.machines.find((each) => each.url === url && !each.isRemoved);
  }

  /**
   * Restores all members from a snapshot of this cluster. They are not started.
   * @param isSecond this cluster was itself restored from that snapshot, so the origins are equal
   */
  async restore({ isSecond = false } = {}): Promise<SimulatedCluster> {
    const world = this.#world;
    await this.#write(5);
    const snapshot = await world.finish(snapshotOf(this.#cluster.serving[0]!));
    const restored = async (cluster: SimulatedCluster) => {
      for (const machine of cluster.machines) await world.finish(restore(machine, snapshot));
      return cluster;
    };
    if (isSecond) {
      this.goAway();
      this.#cluster = await restored(new SimulatedCluster(world, { size: SIZE, hasDamage: true }));
    }
    await this.#goOn();
    this.isRestoredFrom = true;
    return restored(this.#successor({ size: SIZE }));
  }

  /** Restores one machine from a later snapshot than the new cluster's. */
  restoreLater(machine: Machine): Promise<void> {
    return restore(machine, this.#lastSnapshot!);
  }

  /** Founds an empty cluster with the same flags. Its members are not started. */
  async foundAnew(): Promise<SimulatedCluster> {
    await this.#goOn();
    return this.#successor({ size: SIZE });
  }

  /** Starts a cluster on copies of this one's disks, as from a backup of the machines. */
  async copy(): Promise<SimulatedCluster> {
    await this.#write(5);
    this.goAway();
    const next = this.#successor({ size: SIZE });
    for (const [i, { node }] of next.machines.entries()) {
      await this.#world.finish(node.copyDiskOf(this.#cluster.machines[i]!.node));
    }
    await this.#goOn();
    await this.#until(() => next.serving.length === SIZE, next);
    return next;
  }

  /** Starts the first member with --force-new-cluster, and adds new members at the others' URLs. */
  async forceNewCluster(): Promise<SimulatedCluster> {
    await this.#write(5);
    const survivor = this.#cluster.machines[0]!;
    survivor.crash("keep");
    survivor.isRemoved = true;
    this.sharesMemberIds = false;
    await this.#goOn();
    const next = this.#successor({ size: 1, diskOf: survivor });
    const first = next.machines[0]!;
    first.start({ forceNewCluster: true });
    for (let size = 1; size < SIZE; size++) {
      const request = { peerURLs: [next.newUrl()] };
      do await this.#until(() => next.serving.length === size, next);
      while (
        (await this.#world.finish(next.call(first, "Cluster", memberAdd, request))) instanceof
        ApiError
      );
    }
    await this.#until(() => next.serving.length === SIZE, next);
    return next;
  }

  /** Starts all of its members, or one that is not at the first URL. */
  comeBack(): void {
    const { machines } = this.#cluster;
    const one = this.#hasQuorum ? undefined : this.#world.pick(machines.slice(1));
    for (const machine of one === undefined ? machines : [one]) machine.start();
  }

  goAway(): void {
    for (const machine of this.#cluster.machines) if (machine.isRunning) machine.crash("keep");
  }

  #successor(options: { readonly size: number; readonly diskOf?: Machine }): SimulatedCluster {
    const next = new SimulatedCluster(this.#world, { ...options, hasDamage: true });
    next.network.shareUrlsWith(this.#cluster.network);
    return next;
  }

  /** Leaves it behind the new cluster's log, within it or beyond it, and often in another term. */
  async #goOn(): Promise<void> {
    if (this.#world.chance(0.5)) this.goAway();
    await this.#write(this.#world.pick([20, 60, 200])!);
    await this.#world.run(1_200);
    this.#lastSnapshot = await this.#world.finish(snapshotOf(this.#cluster.serving[0]!));
    this.goAway();
  }

  async #write(count: number): Promise<void> {
    const cluster = this.#cluster;
    for (const machine of cluster.machines) machine.start();
    await this.#until(
      () => cluster.machines.every(({ serving, isRemoved }) => serving || isRemoved),
      cluster,
    );
    const writes = Array.from({ length: count }, () =>
      cluster.call(cluster.serving[0]!, "KV", put, putOf("former", `o${++this.#writes}`)),
    );
    await this.#world.finish(Promise.all(writes));
  }

  async #until(isDone: () => boolean, cluster: SimulatedCluster): Promise<void> {
    const endMs = this.#world.clock.nowMs() + STEP_MS_MAX;
    do {
      if (this.#world.clock.nowMs() > endMs) throw new Error("the members don't all serve");
      cluster.provision();
      for (const machine of cluster.machines) machine.start();
      await this.#world.run(250);
    } while (!isDone());
  }
}

export function restore({ node, url }: Machine, snapshot: Buffer, { jumps = false } = {}) {
  const urls = Array.from({ length: SIZE }, (_, i) => `http://127.0.0.1:${i + 1}`);
  const initialCluster = urls.map((each) => `${each}=${each}`).join(",");
  return node.restore(snapshot, { url, initialCluster, jumps });
}

export async function snapshotOf({ member }: Machine): Promise<Buffer> {
  const chunks: Buffer[] = [];
  const snapshot = await member!.maintenance.openSnapshot();
  for await (const chunk of snapshot.chunks) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}
