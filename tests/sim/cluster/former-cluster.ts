import { ApiError, etcdserverpb } from "@kvorum/api";
import { putOf } from "./clients.js";
import type { Machine } from "./machine.js";
import { SimulatedCluster } from "./simulated-cluster.js";
import type { World } from "./world.js";

const { put } = etcdserverpb.KVDefinition.methods;
const { memberAdd } = etcdserverpb.ClusterDefinition.methods;

const SIZE = 3;
/** Each step without faults must be through within this time. */
const STEP_MS_MAX = 60_000;

/**
 * A cluster that went on after another one had been made from it, with the same URLs, cluster id
 * and, after a restore, member ids. Its members later answer the repairs of the new cluster.
 *
 * They exchange no Raft messages with the new members, since nothing could defend against those.
 */
export class FormerCluster {
  readonly #world: World;
  readonly #cluster: SimulatedCluster;
  /**
   * Whether it comes back with a leader. The new members then keep their whole WALs: one that has
   * lost the record of the restore trusts a donor with a leader, as Raft trusts a leader's snapshot.
   */
  readonly #hasQuorum: boolean;
  #writes = 0;

  constructor(world: World) {
    this.#world = world;
    this.#hasQuorum = world.chance(0.5);
    this.#cluster = new SimulatedCluster(world, { size: SIZE, hasDamage: true });
  }

  /** Restores all members from a snapshot of this cluster. They are not started. */
  async restore(): Promise<SimulatedCluster> {
    const world = this.#world;
    await this.#write(5);
    const snapshot = await world.finish(snapshotOf(this.#cluster.serving[0]!));
    await this.#goOn();
    const next = this.#successor({ size: SIZE });
    const initialCluster = next.machines.map(({ url }) => `${url}=${url}`).join(",");
    for (const { node, url } of next.machines) {
      await world.finish(node.restore(snapshot, { url, initialCluster }));
    }
    return next;
  }

  /** Starts the first member with --force-new-cluster, and adds new members at the others' URLs. */
  async forceNewCluster(): Promise<SimulatedCluster> {
    await this.#write(5);
    const survivor = this.#cluster.machines[0]!;
    survivor.crash("keep");
    survivor.isRemoved = true;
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
    const settings = this.#hasQuorum && options.diskOf === undefined ? { walsMax: 1_000 } : {};
    const next = new SimulatedCluster(this.#world, { ...options, hasDamage: true, settings });
    next.network.shareUrlsWith(this.#cluster.network);
    return next;
  }

  /** Leaves it behind the new cluster's log, within it or beyond it, and often in another term. */
  async #goOn(): Promise<void> {
    if (this.#world.chance(0.5)) this.goAway();
    await this.#write(this.#world.pick([20, 60, 200])!);
    await this.#world.run(1_200);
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

async function snapshotOf({ member }: Machine): Promise<Buffer> {
  const chunks: Buffer[] = [];
  const snapshot = await member!.maintenance.openSnapshot();
  for await (const chunk of snapshot.chunks) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}
