import { ApiError, etcdserverpb } from "@kvorum/api";
import { Clients } from "./clients.ts";
import { Faults } from "./faults.ts";
import { JoinRules } from "./join-rules.ts";
import type { Machine } from "./machine.ts";
import { Promises } from "./promises.ts";
import { Repairs } from "./repairs.ts";
import { converge, type SeedOptions, sizeOf, stuck } from "./run-seed.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { Watches } from "./watches.ts";
import { World } from "./world.ts";

const { memberAdd, memberRemove, memberPromote } = etcdserverpb.ClusterDefinition.methods;

const FAULTS = 6;
const MACHINES_MAX = 7;
const PHASES_MS = [20, 150, 400, 1_500, 3_000, 7_500];
/** Once the network has healed and all machines run, they must have joined within this time. */
const SETTLE_MS = 120_000;
/** A cluster that has no leader for this long has no quorum. It outlasts the wait for a founding. */
const LEADERLESS_MS = 15_000;

/**
 * Runs machines that have only --join through kills, partitions, lost disks, further joiners and an
 * operator's changes. In the end all must be members, or wait because most voters' disks are lost.
 * @returns how often each path of interest was reached
 */
export async function runJoinSeed(
  seed: number,
  options: SeedOptions,
): Promise<Map<string, number>> {
  const world = new World(seed, options.trace);
  const size = sizeOf(seed, options);
  const run = new JoinRun(world, new SimulatedCluster(world, { ...options, size, hasJoin: true }));
  await run.disturb();
  if (await run.settle()) {
    await run.checkData();
    if (seed % 3 === 0) await run.loseAllListed();
  }
  return world.reached;
}

class JoinRun {
  readonly #world: World;
  readonly #cluster: SimulatedCluster;
  readonly #rules: JoinRules;
  readonly #faults: Faults;
  readonly #watches: Watches;
  readonly #clients: Clients;
  readonly #repairs: Repairs;
  /** Joiners that were killed as learners, and never return. */
  readonly #abandoned = new Set<Machine>();

  constructor(world: World, cluster: SimulatedCluster) {
    this.#world = world;
    this.#cluster = cluster;
    this.#rules = new JoinRules(world, cluster);
    new Promises(world, cluster);
    this.#repairs = new Repairs(world, cluster);
    this.#watches = new Watches(world, 0);
    this.#clients = new Clients(world, cluster, this.#watches);
    this.#faults = new Faults(world, cluster);
    cluster.events.on("log", (machine, message) => {
      if (message === "starting local member") this.#firstStart(machine);
    });
  }

  async disturb(): Promise<void> {
    const world = this.#world;
    for (const machine of this.#cluster.machines)
      world.clock.after(world.prng.below(1_000), () => machine.start());
    // The shorter times put the first faults into the founding.
    await this.#load(world.pick([3_000, 5_000, 6_000, 12_000, 20_000, 20_000])!);
    for (let i = 0; i < FAULTS; i++) {
      const draw = world.prng.below(100);
      if (draw < 35) this.#loseDisks();
      else if (draw < 50) this.#addJoiners();
      else if (draw < 65) this.#operate().catch(world.fail);
      else this.#faults.inject({ keepsMembers: true });
      await this.#load(world.pick(PHASES_MS)!);
      if (world.chance(0.5)) this.#cluster.network.heal();
      for (const machine of this.#wanted) if (world.chance(0.8)) machine.start();
      await this.#load(world.pick(PHASES_MS)!);
    }
  }

  /** Undoes the faults. @returns whether all have joined; false if the quorum's disks are lost */
  async settle(): Promise<boolean> {
    const world = this.#world;
    const cluster = this.#cluster;
    const endMs = world.clock.nowMs() + SETTLE_MS;
    cluster.network.heal();
    this.#faults.end();
    for (let ledMs = world.clock.nowMs(); world.clock.nowMs() < endMs;) {
      for (const machine of this.#wanted) machine.start();
      await world.run(500);
      cluster.provision();
      this.#followRemedies();
      if (cluster.leader !== undefined) ledMs = world.clock.nowMs();
      if (world.clock.nowMs() - ledMs > LEADERLESS_MS && this.#hasLostQuorum()) return false;
      const members = cluster.leader?.member?.cluster.members() ?? [];
      const serving = this.#wanted.flatMap((machine) => machine.serving?.id ?? []);
      const isWhole = members.length === this.#wanted.length;
      if (isWhole && members.every(({ id }) => serving.includes(id))) return true;
    }
    const reasons = [...cluster.network.empties].map(([url, { reason }]) => `\n${url}: ${reason}`);
    throw stuck(cluster, `has not taken all machines${reasons.join("")}`);
  }

  async checkData(): Promise<void> {
    const [world, cluster, clients] = [this.#world, this.#cluster, this.#clients];
    const others = { watches: this.#watches, faults: this.#faults, repairs: this.#repairs };
    await converge({ world, cluster, clients, ...others });
    clients.check();
    world.reach("all have joined");
  }

  /** No cluster is founded while an unlisted member calls, and the new one keeps that member out. */
  async loseAllListed(): Promise<void> {
    const world = this.#world;
    const cluster = this.#cluster;
    const { listed } = this.#rules;
    const survivor = cluster.members.find((machine) => !listed.includes(machine));
    const old = survivor?.serving;
    if (!survivor || !old || !cluster.members.some((machine) => listed.includes(machine))) return;
    // The checks of entries and promises know only one cluster.
    for (const event of ["entry", "send", "step"] as const)
      cluster.events.removeAllListeners(event);
    cluster.events.removeAllListeners("opened");
    for (const machine of cluster.machines) if (machine !== survivor) machine.crash("keep");
    for (const machine of listed) this.#rules.wipe(machine);
    for (const machine of listed) machine.start();
    await world.run(LEADERLESS_MS);
    if (listed.some(({ member }) => member && member.clusterId !== old.clusterId))
      throw new Error("a cluster was founded while a member of the old one was calling");
    // As the only voter, the survivor has taken them back.
    if (listed.some(({ member }) => member)) return;
    survivor.crash("keep");
    for (let ms = 0; !listed.every(({ serving }) => serving); ms += 500) {
      if (ms > SETTLE_MS) throw stuck(cluster, "was not founded anew");
      await world.run(500);
    }
    survivor.start();
    await world.run(5_000);
    const isMixed = listed.some(
      ({ member }) =>
        member!.clusterId === old.clusterId ||
        member!.store.store.currentRevision > 1 ||
        member!.cluster.members().length !== listed.length,
    );
    if (isMixed || survivor.serving) throw stuck(cluster, "has mixed with the old one");
    world.reach("founded anew");
  }

  /** The machines that should end up as members. */
  get #wanted(): Machine[] {
    return this.#cluster.machines.filter((each) => !each.isRemoved && !this.#abandoned.has(each));
  }

  async #load(forMs: number): Promise<void> {
    const world = this.#world;
    for (const endMs = world.clock.nowMs() + forMs; world.clock.nowMs() < endMs;) {
      this.#cluster.provision();
      for (const machine of this.#cluster.machines) this.#watches.attend(machine, 0.005);
      this.#clients.request();
      await world.run(world.prng.float() * 200);
    }
  }

  /** Some joiners lose their disk again, or die for good, before they can vote. */
  #firstStart(machine: Machine): void {
    const world = this.#world;
    if (this.#faults.isOver || !world.chance(0.15)) return;
    world.clock.after(world.prng.below(40 * machine.diskLatencyMsMax), () => {
      if (this.#faults.isOver || this.#cluster.serving.length < 3 || machine.serving) return;
      const isForGood = !this.#rules.listed.includes(machine) && world.chance(0.5);
      world.reach(isForGood ? "joiner dies for good" : "joiner loses its disk");
      if (!isForGood) return this.#rules.wipe(machine);
      this.#abandoned.add(machine);
      machine.crash("keep");
    });
  }

  /** Mostly no more than the cluster can bear. */
  #loseDisks(): void {
    const world = this.#world;
    const rules = this.#rules;
    const isReckless = world.chance(0.12);
    for (let count = world.pick([1, 1, 2])!; count > 0; count--) {
      const victim = world.pick(this.#cluster.machines)!;
      const view = this.#mostAdvanced();
      const isBearable = view !== undefined && rules.hasIntactQuorum(view, victim);
      const hasWitness = rules.listed.some((other) => other !== victim && rules.disks.has(other));
      if (!(isBearable || isReckless) || !hasWitness || this.#abandoned.has(victim)) continue;
      world.reach(victim.isRemoved ? "removed member emptied" : "disk lost");
      rules.wipe(victim);
      world.clock.after(world.prng.below(300), () => victim.start());
    }
  }

  #addJoiners(): void {
    const cluster = this.#cluster;
    const count = Math.min(this.#world.pick([1, 2, 3])!, MACHINES_MAX - cluster.machines.length);
    if (count > 1) this.#world.reach("several joiners at once");
    for (let i = 0; i < count; i++) cluster.addMachine().start();
  }

  /** The operator removes a member, or adds one, whose machine `provision` then starts. */
  async #operate(): Promise<void> {
    const world = this.#world;
    const cluster = this.#cluster;
    const asked = world.pick(cluster.serving);
    if (asked === undefined) return;
    const { id: ID, peerUrls } = world.pick(asked.serving!.cluster.members())!;
    // Joiners find the cluster through the listed members.
    const listedCount = this.#rules.listed.filter(({ serving }) => serving).length;
    if (world.chance(0.3) && listedCount > 2) {
      this.#rules.removable.add(ID);
      this.#rules.learnerUrls.delete(peerUrls[0]!);
      await cluster.call(asked, "Cluster", memberRemove, { ID });
      return;
    }
    const [url, isLearner] = [cluster.newUrl(), world.chance(0.6)];
    if (isLearner) this.#rules.learnerUrls.add(url);
    const added = await cluster.call(asked, "Cluster", memberAdd, { peerURLs: [url], isLearner });
    if (!(added instanceof ApiError))
      world.reach(`operator adds a ${isLearner ? "learner" : "voter"}`);
  }

  /** The operator does what the waiting members ask for, and removes the machines that are gone. */
  #followRemedies(): void {
    const cluster = this.#cluster;
    const asked = cluster.leader;
    if (asked?.serving === undefined) return;
    const reasons = [...cluster.network.empties.values()].map(({ reason }) => reason).join();
    for (const { id: ID, peerUrls, isLearner } of asked.serving.cluster.members()) {
      const url = peerUrls[0]!;
      const isNamed = reasons.includes(`${url})`);
      const isGone = [...this.#abandoned].some((machine) => machine.url === url);
      if (isGone && (isNamed || !isLearner || reasons === "")) {
        if (isNamed) this.#world.reach("dead joiner named");
        this.#rules.removable.add(ID);
        void cluster.call(asked, "Cluster", memberRemove, { ID });
      } else if (isNamed && isLearner && this.#mayPromote(url)) {
        void cluster.call(asked, "Cluster", memberPromote, { ID });
      }
    }
  }

  #mayPromote(url: string): boolean {
    const machine = this.#cluster.machines.find((each) => each.url === url);
    if (machine?.serving === undefined) return false;
    if (this.#rules.learnerUrls.delete(url)) this.#world.reach("operator's learner named");
    return true;
  }

  #mostAdvanced() {
    const members = this.#cluster.machines.flatMap(({ member }) => member ?? []);
    return members.sort((a, b) => b.applyLoop.appliedIndex - a.applyLoop.appliedIndex)[0];
  }

  /** @throws Error if an empty member does not name the remedy */
  #hasLostQuorum(): boolean {
    const view = this.#mostAdvanced();
    const gone = [...this.#abandoned][0];
    if (view === undefined || this.#rules.hasIntactQuorum(view, gone)) return false;
    for (const [url, { reason }] of this.#cluster.network.empties) {
      if (!reason.includes("no quorum")) throw new Error(`${url} waits since ${reason}`);
    }
    this.#world.reach("waits without a quorum");
    return true;
  }
}
