import { join } from "node:path";
import { etcdserverpb } from "@kvorum/api";
import { type FileSystem, pause } from "@kvorum/base";
import { MessageType } from "@kvorum/raft";
import { readEngineFile } from "../../../packages/server/src/data-dir/stores/engine-file.ts";
import { readReceivedMarks } from "../../../packages/server/src/data-dir/stores/received-marks.ts";
import { hasWal } from "../../../packages/server/src/data-dir/wal/read-wal.ts";
import type { StoreCopy } from "../../support/simulated-engine.ts";
import { PATHS } from "../../support/simulated-member.ts";
import { putOf } from "./clients.ts";
import type { Faults } from "./faults.ts";
import type { Machine } from "./machine.ts";
import type { Repairs } from "./repairs.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";
import type { World } from "./world.ts";

const { put } = etcdserverpb.KVDefinition.methods;

/** These can also hit a running member. */
const OF_ANY_STORE = [
  "corrupt record",
  "lost record",
  "forgotten operation",
  "deleted directory",
] as const;
const OF_STOPPED_STORE = [...OF_ANY_STORE, "emptied store", "rollback", "rollback"] as const;

type Kind = (typeof OF_STOPPED_STORE)[number] | "deleted snapshot";

/** More than the file operations of a repair before it marks the new store, and after. */
const STEPS_MAX = { beforeMark: 30, fromMark: 24 };

/** Enough entries for the others to drop them from their logs, or to outlast those of a new leader. */
const FLOOD_ENTRIES = 45;

interface Parts {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly faults: Faults;
  readonly repairs: Repairs;
}

/** Does to the stores of all members but one what bad disks, bad engines and people do. */
export class Damage {
  readonly #parts: Parts;
  /** Earlier states of each machine's stores. */
  readonly #copies = new Map<Machine, StoreCopy[]>();
  /** The file operations that are left until a repair is cut off. */
  readonly #stepsLeft = new Map<Machine, number>();
  /** These lose the next snapshot that they receive. */
  readonly #losesSnapshot = new Set<Machine>();
  /** These lose their store right after their next vote. */
  readonly #losesAtVote = new Set<Machine>();
  /** These have not opened a store since theirs was rolled back. */
  readonly #rolledBack = new Set<Machine>();
  #floods = 0;
  #injected = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
    const { world, cluster } = parts;
    cluster.events.on("log", (machine, message) => {
      if (message === "saved snapshot to disk") this.#snapshotted(machine);
      else if (message === "applying snapshot") this.#installing(machine);
      else if (message === "the store is corrupt; repairing it") {
        this.#stepsLeft.delete(machine);
        if (this.#rolledBack.delete(machine)) world.reach("rollback repaired");
        if (world.chance(0.2)) this.#stepsLeft.set(machine, world.prng.below(STEPS_MAX.beforeMark));
      } else if (message === "failed to send the store for a repair" && machine.store?.isDamaged) {
        world.reach("donor found its store damaged");
      }
    });
    cluster.events.on("opened", (machine) => {
      if (this.#rolledBack.delete(machine)) world.reach("rollback replayed from the WAL");
    });
    cluster.events.on("send", (machine, { type, reject }) => {
      if (type !== MessageType.VoteResp || reject || !this.#losesAtVote.delete(machine)) return;
      world.reach("store lost after a vote");
      world.clock.soon(() => this.#hitStopped(machine, "emptied store"));
    });
    cluster.events.on("repairStep", (machine, operation, path) =>
      this.#step(machine, operation, path),
    );
  }

  /** Injects one fault. Earlier ones may still be in effect. */
  inject(): void {
    const { world, cluster } = this.#parts;
    // Deposing the leader takes a quorum, which earlier faults often prevent.
    const draw = world.prng.below(this.#injected++ === 0 ? 60 : 100);
    const intact = cluster.members.filter((each) => each.member && !each.isSuspect);
    const spared = world.pick(intact.filter((each) => draw >= 25 || each !== cluster.leader));
    const others = cluster.members.filter((machine) => machine !== spared);
    const victim = world.pick(others);
    if (spared === undefined || victim === undefined) return;
    if (draw < 25) this.#depose().catch(world.fail);
    else if (draw < 35) this.#hitVoter(victim).catch(world.fail);
    else if (draw < 48) this.#hit(victim);
    else if (draw < 68) for (const machine of others) this.#hit(machine);
    else if (draw < 80) this.#damageDonors(victim, others);
    else if (draw < 90) this.#leaveBehind(victim, () => this.#hitStopped(victim)).catch(world.fail);
    else this.#leaveBehind(spared, () => this.#hitStopped(victim)).catch(world.fail);
  }

  /** Makes a member ask for a store, unless that would leave no intact one. */
  empty(machine: Machine): void {
    const { members } = this.#parts.cluster;
    const isSpared = (each: Machine) => each !== machine && !each.isSuspect;
    if (members.some(isSpared)) this.#hitStopped(machine, "emptied store");
  }

  /** Commits enough entries for the WALs to lose their first ones. */
  async age(): Promise<void> {
    await this.#parts.world.finish(this.#advance());
  }

  #hit(machine: Machine): void {
    const { world } = this.#parts;
    if (machine.member === undefined || world.chance(0.6)) this.#hitStopped(machine);
    else this.#damage(machine, world.pick(OF_ANY_STORE)!).catch(world.fail);
  }

  #hitStopped(machine: Machine, kind: Kind = this.#parts.world.pick(OF_STOPPED_STORE)!): void {
    const { world, faults } = this.#parts;
    if (faults.isOver) return;
    faults.crash(machine);
    const restart = () => world.clock.after(world.pick([1, 300, 2_000])!, () => machine.start());
    this.#damage(machine, kind).then(restart, world.fail);
  }

  /** One member needs a store, and the others don't know that theirs are damaged. */
  #damageDonors(victim: Machine, others: readonly Machine[]): void {
    const { world } = this.#parts;
    for (const machine of others) {
      if (machine === victim) this.#hitStopped(machine, "emptied store");
      else this.#damage(machine, world.pick(["lost record", "corrupt record"])!).catch(world.fail);
    }
  }

  /** Cuts the leader off, and fills its log with entries that are never committed. */
  async #depose(): Promise<void> {
    const { world, cluster, faults } = this.#parts;
    const { leader, machines } = cluster;
    if (leader?.serving === undefined) return;
    const others = machines.filter((machine) => machine !== leader);
    faults.partition([leader], others);
    this.#flood(leader, 2 * FLOOD_ENTRIES);
    await pause(world.clock, 40 * leader.diskLatencyMsMax);
    if (faults.isOver) return;
    faults.crash(leader);
    await leader.service(() => this.#advance());
    if (faults.isOver) return;
    cluster.network.heal();
    if (world.chance(0.5)) return this.#hitStopped(leader, "emptied store");
    this.#losesSnapshot.add(leader);
    leader.start();
  }

  /** A member that lags votes in a term that no store has reached, and then needs one. */
  async #hitVoter(victim: Machine): Promise<void> {
    const { world, cluster, faults } = this.#parts;
    faults.crash(victim);
    await victim.service(() => this.#advance());
    const { leader } = cluster;
    if (leader === undefined || faults.isOver) return;
    leader.crash("keep");
    this.#losesAtVote.add(victim);
    victim.start();
    await leader.service(() => pause(world.clock, 8_000));
    this.#losesAtVote.delete(victim);
  }

  /** Keeps a machine down while the others go on. */
  async #leaveBehind(machine: Machine, then: () => void): Promise<void> {
    this.#parts.faults.crash(machine);
    await machine.service(() => this.#advance());
    then();
    machine.start();
  }

  /** Waits some seconds for a leader, and has it commit many entries. */
  async #advance(): Promise<void> {
    const { world, cluster } = this.#parts;
    for (let i = 0; i < 30 && cluster.leader?.serving === undefined; i++)
      await pause(world.clock, 100);
    for (let i = 0; i < 3; i++) {
      const { leader } = cluster;
      if (leader?.serving !== undefined) this.#flood(leader, FLOOD_ENTRIES / 3);
      await pause(world.clock, 200);
    }
  }

  /** The keys are no registers. Watches and hashes cover them. */
  #flood(machine: Machine, count: number): void {
    for (let i = 0; i < count; i++) {
      const request = putOf(`flood/${i % 5}`, `f${++this.#floods}`);
      void this.#parts.cluster.call(machine, "KV", put, request);
    }
  }

  #damage(machine: Machine, kind: Kind): Promise<void> {
    const { world, repairs } = this.#parts;
    return machine.service(async (fs) => {
      const name = (await readEngineFile(fs, PATHS))?.directory ?? "db";
      const directory = join(PATHS.memberDirectory, name);
      const store = await machine.node.stores.storeIn(fs, directory);
      // A member that has no WAL yet has nothing to be repaired from.
      if (store === undefined || !(await hasWal(fs, PATHS.walDirectory))) return;
      const copy = world.pick(this.#copies.get(machine) ?? []);
      let record: string | undefined;
      repairs.damaged(machine);
      if (kind === "corrupt record") record = store.corruptRecord();
      else if (kind === "lost record") record = store.loseRecord();
      else if (kind === "forgotten operation") store.forgetOperation();
      else if (kind === "emptied store") store.empty();
      else if (kind === "deleted directory") await remove(fs, [directory]);
      else if (kind === "deleted snapshot") await this.#deleteReceived(fs, name);
      else if (copy !== undefined) store.rollBack(copy);
      else return;
      if (kind === "rollback") this.#rolledBack.add(machine);
      world.reach(machine.member === undefined ? kind : `${kind} while running`);
      world.note(machine.url, () => `has a ${kind} in ${name} ${record ?? ""}`);
    });
  }

  /** Sometimes the mark stays, as if only the directory had been deleted. */
  async #deleteReceived(fs: FileSystem, inUse: string): Promise<void> {
    const { memberDirectory, snapDirectory } = PATHS;
    const marks = await readReceivedMarks({ fs, dataDir: PATHS });
    const doomed = this.#parts.world.chance(0.5) ? /\.(snap\.db|received)$/ : /\.snap\.db$/;
    const files = (await fs.list(snapDirectory)).filter((name) => doomed.test(name));
    await remove(fs, [
      ...files.map((name) => join(snapDirectory, name)),
      ...marks.filter(({ name }) => name !== inUse).map(({ name }) => join(memberDirectory, name)),
    ]);
  }

  #snapshotted(machine: Machine): void {
    const { world } = this.#parts;
    const copies = this.#copies.get(machine) ?? [];
    this.#copies.set(machine, [...copies, machine.store!.copy()]);
    world.clock.soon(() => machine.purgeWal());
  }

  /** The WAL has recorded a leader's snapshot, which is not yet the member's store. */
  #installing(machine: Machine): void {
    const { world } = this.#parts;
    if (!this.#losesSnapshot.delete(machine)) return;
    world.clock.soon(() => this.#hitStopped(machine, "deleted snapshot"));
  }

  /** The crash comes during the operation, or during those on an open file that follow it. */
  #step(machine: Machine, operation: string, path: string): void {
    const { world, faults } = this.#parts;
    const isMark = operation === "writeFile" && path.endsWith(".received");
    if (isMark && world.chance(0.5))
      this.#stepsLeft.set(machine, world.prng.below(STEPS_MAX.fromMark));
    const left = this.#stepsLeft.get(machine);
    if (left === undefined) return;
    this.#stepsLeft.set(machine, left - 1);
    if (left !== 0) return;
    const operations = operation === "open" ? 4 : 0.5;
    world.clock.after(world.prng.float() * operations * machine.diskLatencyMsMax, () => {
      if (faults.isOver || !machine.isRunning) return;
      const file = path
        .slice(PATHS.memberDirectory.length)
        .replace(/\d[\dA-Za-f.-]{8,}(?=[./]|$)/g, "*");
      world.reach(`crash in a repair at ${operation} ${file || "/"}`);
      world.reach(`crash in a repair (${faults.crash(machine)})`);
      world.clock.after(5 + world.prng.below(300), () => machine.start());
    });
  }
}

async function remove(fs: FileSystem, paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    // A running member may remove it first.
    await fs.remove(path, { recursive: true }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== "ENOENT") throw error;
    });
  }
  await fs.syncDirectory(PATHS.memberDirectory);
  await fs.syncDirectory(PATHS.snapDirectory);
}
