import { ApiError, etcdserverpb } from "@kvorum/api";
import { Clients } from "./clients.ts";
import { Damage } from "./damage.ts";
import { Faults } from "./faults.ts";
import { FormerCluster } from "./former-cluster.ts";
import { LeaseHolders } from "./lease-holders.ts";
import type { Machine } from "./machine.ts";
import { Promises } from "./promises.ts";
import { Repairs } from "./repairs.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { Strangers } from "./strangers.ts";
import { Watches } from "./watches.ts";
import { World } from "./world.ts";

const { hashKV } = etcdserverpb.MaintenanceDefinition.methods;

const FAULTS = 5;
/** How long clients keep sending after a fault: less than an election, or more than a time-out. */
const PHASES_MS = [50, 400, 400, 1_500, 1_500, 3_000, 3_000, 7_500];
const REQUEST_GAP_MS_MAX = 160;
/** Once all faults are undone, the cluster must have converged within this time. */
const CONVERGE_MS = 120_000;

export interface SeedOptions {
  /** Most of the faults damage stores. */
  readonly hasDamage: boolean;
  /** Most of the faults bring data of another history. */
  readonly hasStrangers?: boolean;
  /** Is filled with all that happens. */
  readonly trace?: string[] | undefined;
}

/**
 * Runs a cluster through random requests and faults, lets it recover, and checks the outcome.
 * @returns how often each path of interest was reached
 */
export async function runSeed(seed: number, options: SeedOptions): Promise<Map<string, number>> {
  const { hasDamage, trace } = options;
  const world = new World(seed, trace);
  const { cluster, former } = await found(world, seed, options);
  new Promises(world, cluster);
  const repairs = new Repairs(world, cluster);
  const compacted = cluster.serving[0]?.member?.store.store.compactRevision ?? 0;
  const watches = new Watches(world, Math.max(0, compacted));
  const clients = new Clients(world, cluster, watches);
  const faults = new Faults(world, cluster);
  // Damage and other histories may take a lease away.
  const holders = hasDamage || former ? undefined : new LeaseHolders(world, cluster);
  const damage = hasDamage ? new Damage({ world, cluster, faults, repairs }) : undefined;
  const strangers = options.hasStrangers
    ? new Strangers({ world, cluster, former: former!, faults, repairs })
    : undefined;
  strangers?.spoilRestore();
  for (const machine of cluster.machines) machine.start();
  const load = async (forMs: number) => {
    for (const endMs = world.clock.nowMs() + forMs; world.clock.nowMs() < endMs;) {
      cluster.provision();
      for (const machine of cluster.machines) watches.attend(machine, 0.005);
      clients.request();
      await world.run(world.prng.float() * REQUEST_GAP_MS_MAX);
    }
  };
  if (damage !== undefined && (former !== undefined || world.chance(0.6))) await damage.age();
  await load(world.pick([100, 3_000, 3_000])!);
  // Until it has served, a cluster has no history of its own.
  for (let ms = 0; strangers !== undefined && cluster.serving.length < 2; ms += 500) {
    if (ms > CONVERGE_MS) throw stuck(cluster, "has never served");
    await load(500);
  }
  for (let i = 0; i < FAULTS; i++) {
    // A fault matters most while requests are in flight.
    for (let burst = 0; burst < 6; burst++) clients.request();
    for (const machine of cluster.serving) holders?.hold(machine).catch(world.fail);
    await world.run(world.prng.float() * world.pick([1, 10, 50])!);
    if (i === 0 && damage !== undefined) former?.comeBack();
    if (strangers !== undefined && world.chance(0.6)) strangers.inject();
    else if (i === 1 && former !== undefined && damage !== undefined)
      damage.empty(cluster.machines[0]!);
    else if (damage !== undefined && world.chance(0.6)) damage.inject();
    else faults.inject();
    await load(world.pick(PHASES_MS)!);
    faults.recoverSome();
    await load(world.pick([0, 500, 1_500])!);
  }
  if (damage !== undefined) former?.goAway();
  const run = { world, cluster, watches, clients, faults, repairs };
  let outcome = await converge(run);
  if (strangers !== undefined && outcome === "converged") {
    await strangers.checkDetection();
    outcome = await converge(run);
  }
  if (outcome === "stranded") world.reach("no donor reaches the log");
  else clients.check();
  return world.reached;
}

/** The number of members that a run begins with. */
export function sizeOf(seed: number, { hasDamage, hasStrangers }: SeedOptions): number {
  if (hasStrangers) return 3;
  return seed % (hasDamage ? 6 : 2) === 1 ? 5 : 3;
}

const MAKERS: Readonly<Record<string, (former: FormerCluster) => Promise<SimulatedCluster>>> = {
  "by a restore": (former) => former.restore(),
  "by a second restore": (former) => former.restore({ isSecond: true }),
  "by --force-new-cluster": (former) => former.forceNewCluster(),
  "by a copy": (former) => former.copy(),
  anew: (former) => former.foundAnew(),
};

/** With strangers all clusters, and with damage a third, are made from another one that goes on. */
async function found(
  world: World,
  seed: number,
  options: SeedOptions,
): Promise<{ readonly cluster: SimulatedCluster; readonly former?: FormerCluster }> {
  const { hasDamage, hasStrangers } = options;
  if (hasStrangers) {
    const former = new FormerCluster(world);
    const [how, make] = Object.entries(MAKERS)[seed % Object.keys(MAKERS).length]!;
    world.reach(`made ${how}`);
    return { former, cluster: await make(former) };
  }
  if (!hasDamage || seed % 3 !== 0) {
    return { cluster: new SimulatedCluster(world, { size: sizeOf(seed, options), hasDamage }) };
  }
  const former = new FormerCluster(world);
  return { former, cluster: await (seed % 12 === 6 ? former.forceNewCluster() : former.restore()) };
}

interface Run {
  readonly world: World;
  readonly cluster: SimulatedCluster;
  readonly watches: Watches;
  readonly clients: Clients;
  readonly faults: Faults;
  readonly repairs: Repairs;
}

/**
 * Waits until all members serve from intact stores and have applied the same entries, then compares
 * their states.
 */
export async function converge(run: Run): Promise<"converged" | "stranded"> {
  const { world, cluster, watches, clients, faults, repairs } = run;
  const healedMs = world.clock.nowMs();
  const endMs = healedMs + CONVERGE_MS;
  const applied = () => cluster.members.map(({ serving }) => serving?.applyLoop.appliedIndex);
  const isLevel = () =>
    cluster.members.every(({ store, member }) => !store?.isDamaged && !member?.corruption) &&
    cluster.members.every(({ serving }) => serving && watches.hasCaughtUp(serving)) &&
    applied().every((index) => index === cluster.leader?.member?.consensus.node.lastIndex);
  while (world.clock.nowMs() < endMs) {
    cluster.provision();
    faults.recoverAll();
    for (const machine of cluster.machines) watches.attend(machine);
    await world.run(250);
    cluster.provision();
    if (await repairs.isStranded(healedMs)) return "stranded";
    if (!isLevel()) continue;
    const before = String(applied());
    const states: string[] = [];
    for (const machine of cluster.members) {
      Promise.all([stateOf(cluster, machine), clients.readAll(machine)]).then(
        ([state, hasRead]) => state !== undefined && hasRead && states.push(state),
        world.fail,
      );
    }
    await world.run(300);
    // A late request or an expired lease may have changed the state meanwhile.
    if (!isLevel() || String(applied()) !== before) continue;
    if (states.length < cluster.members.length) continue;
    world.note("cluster", () => `ends as ${states[0]}`);
    if (new Set(states).size > 1) throw new Error(`the members differ:\n${states.join("\n")}`);
    return "converged";
  }
  throw stuck(cluster, `has not converged ${CONVERGE_MS} ms after its last fault`);
}

export function stuck({ machines }: SimulatedCluster, what: string): Error {
  return new Error(`the cluster ${what}:\n${machines.map(describe).join("\n")}`);
}

/** What must be equal on all members. */
async function stateOf(cluster: SimulatedCluster, machine: Machine): Promise<string | undefined> {
  const member = machine.serving!;
  const response = await cluster.call(machine, "Maintenance", hashKV, {});
  if (response instanceof ApiError) return undefined;
  const { hash, compactRevision, hashRevision } = response;
  const { voters, learners } = member.consensus.node.status().confState;
  const members = member.cluster
    .members()
    .map(({ id, name, peerUrls, isLearner }) => [id, name, peerUrls, isLearner]);
  const state = {
    hash,
    compactRevision,
    hashRevision,
    members,
    removed: [...member.cluster.removed()].sort(),
    voters,
    learners,
  };
  return JSON.stringify(state, (_, value) => (typeof value === "bigint" ? `${value}` : value));
}

function describe({ url, member, serving, isRunning, isRemoved, store }: Machine): string {
  if (member === undefined) return `${url} ${isRemoved ? "removed" : isRunning ? "opens" : "down"}`;
  const { node } = member.consensus;
  const { softState, confState } = node.status();
  return (
    `${url} ${member.id.toString(16)} ${serving ? "serves" : "does not serve"} as ${softState.role}` +
    ` in term ${node.term}, applied ${member.applyLoop.appliedIndex}, committed` +
    ` ${node.committedIndex}, last ${node.lastIndex}, ${confState.voters.length} voters` +
    (store?.isDamaged ? ", with a damaged store" : "")
  );
}
