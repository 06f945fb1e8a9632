import { ApiError, etcdserverpb } from "@kvorum/api";
import { type CrashMode, hexId } from "@kvorum/base";
import type { MemberOptions } from "../../../packages/server/src/boot/member-options.ts";
import type { Machine } from "./machine.ts";
import { type SeedOptions, stuck } from "./run-seed.ts";
import { SimulatedBackup } from "./simulated-backup.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import { World } from "./world.ts";

const { put, range } = etcdserverpb.KVDefinition.methods;

const DISASTERS = 3;
const CRASH_MODES: readonly CrashMode[] = ["drop", "keep", "tear"];
/** It outlasts the quiet time, and the time for which an archive must not grow. */
const WAIT_MS = 15_000;
const SERVE_MS = 120_000;
/** What the manual recommends for a cluster that runs. */
const RESTORING = { restoresFromBackup: true, initialClusterState: "existing" } as const;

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
  // The random part of a timeline's name is not the seed's.
  for (const [i, line] of trace?.entries() ?? []) trace![i] = line.replaceAll(/Z-\w{8}/g, "Z");
  return world.reached;
}

class FoundingRun {
  readonly #world: World;
  readonly #backup = new SimulatedBackup();
  readonly #cluster: SimulatedCluster;
  readonly #machines: readonly Machine[];
  /** The list of a member's next start. */
  #joinUrls: readonly string[];
  /** The acknowledged keys, and the revision of the last. */
  #keys = 0;
  #revision = 1;

  constructor(world: World) {
    const options = { size: 3, hasDamage: false, hasJoin: true, hasHosts: true };
    this.#world = world;
    this.#cluster = new SimulatedCluster(world, { ...options, backup: this.#backup });
    this.#machines = [...this.#cluster.machines];
    this.#joinUrls = this.#machines.map(({ url }) => url);
  }

  async found(): Promise<void> {
    const world = this.#world;
    const { names, balancers } = this.#cluster.network;
    const addresses = this.#machines.map(({ url }) => new URL(url).hostname);
    balancers.set("http://10.0.1.1:2380", this.#joinUrls);
    const joinUrls = [world.pick(["http://service:2380", "http://10.0.1.1:2380"])!];
    const hasAllAddresses = world.chance(0.5);
    for (const [i, machine] of this.#machines.entries()) {
      names.set("service", hasAllAddresses ? addresses : addresses.slice(0, i + 1));
      machine.start({ joinUrls });
      await this.#nobodyStarts(`with --join ${joinUrls}`, 6_000);
    }
    world.reach(joinUrls[0]!.includes("service") ? "waits at a name" : "waits at a balancer");
    this.#crashAll();
    if (world.chance(0.5)) {
      // Nothing listens at the IPv6 addresses.
      for (const [i, address] of addresses.entries()) names.set(`m${i}`, [`fd00::${i}`, address]);
      this.#joinUrls = addresses.map((_, i) => `http://m${i}:2380`);
      world.reach("listed by host names");
    }
    await this.#serve();
    // A URL that proves nothing still leads to a cluster that runs.
    const emptied = world.pick(this.#machines)!;
    emptied.wipe();
    emptied.start({ joinUrls });
    await this.#serve();
  }

  /** All disks are lost, and the power fails during the restore. */
  async loseDisks(): Promise<void> {
    const world = this.#world;
    const { target, unmounted } = this.#backup;
    await this.#archive();
    for (const machine of this.#machines) machine.wipe();
    const obstacle = world.pick(["no flag", "target down", "one share", "all shares", "none"])!;
    if (obstacle !== "none") {
      target.isDown = obstacle === "target down";
      const count = { "one share": 1, "all shares": 3 }[obstacle] ?? 0;
      for (const { url } of this.#machines.slice(0, count)) unmounted.add(url);
      const flags = obstacle === "all shares" ? RESTORING : { restoresFromBackup: count > 0 };
      this.#startAll(flags);
      await this.#nobodyStarts(`beside its backup (${obstacle})`);
      world.reach(`waits beside the backup: ${obstacle}`);
      this.#crashAll();
      target.isDown = false;
      unmounted.clear();
    }
    const founder = this.#machines[0]!;
    for (const after of ["restoring from the backup", "founding a cluster from the backup"]) {
      if (world.chance(0.3)) continue;
      await this.#untilLogged(after, RESTORING);
      await world.run(world.prng.float() * 40 * founder.diskLatencyMsMax);
      world.reach(`crash after "${after}"`);
      founder.crash(world.pick(CRASH_MODES)!);
    }
    const before = this.#revision;
    await this.#serve(RESTORING);
    if (this.#revision < before + 1_000) throw new Error("the revision has not jumped");
    world.reach(before > 1_000 ? "restored again" : "restored");
  }

  /** All volumes are mounted late, the first during the restore. The archive lacks some writes. */
  async mountLate(): Promise<void> {
    const world = this.#world;
    await this.#archive();
    this.#backup.target.isDown = true;
    await this.#write();
    const ids = () => this.#machines.map(({ member }) => hexId(member!.id)).join();
    const before = ids();
    this.#crashAll();
    this.#backup.latencyMs = 200;
    this.#backup.target.isDown = false;
    for (const machine of this.#machines) await world.finish(machine.unmount());
    await this.#untilLogged("restoring from the backup", RESTORING);
    const first = world.pick(this.#machines)!;
    await this.#mount(first);
    await this.#run(WAIT_MS);
    const other = this.#machines.find((machine) => machine !== first && machine.member);
    if (other || !first.member) throw stuck(this.#cluster, "has overlooked a mounted volume");
    for (const machine of this.#machines) if (machine !== first) machine.mount();
    this.#backup.latencyMs = 5;
    await this.#serve(RESTORING);
    if (ids() !== before) throw new Error("a member was replaced although it had its data");
    world.reach(first === this.#machines[0] ? "founder's volume appears" : "a volume appears");
  }

  /** An emptied member's list is outdated, and names only a member of another cluster. */
  async meetStranger(): Promise<void> {
    const world = this.#world;
    const stranger = this.#cluster.addMachine({ backup: undefined });
    const joinUrls = [stranger.url];
    stranger.start({ joinUrls, initialClusterState: "new" });
    await this.#until(() => stranger.serving !== undefined, "has no stranger");
    const emptied = world.pick(this.#machines)!;
    emptied.wipe();
    // Its own cluster's first call comes late.
    for (const { url } of this.#machines) this.#cluster.network.cut(url, emptied.url);
    emptied.start({ joinUrls });
    await this.#run(1_000);
    this.#cluster.network.heal();
    await this.#run(WAIT_MS);
    if (emptied.member) throw new Error(`${emptied.url} has joined a stranger`);
    world.reach("waits beside a stranger");
    stranger.crash("keep");
    await this.#serve();
  }

  /** The archive is damaged, or a cluster that the empty members can't reach still writes to it. */
  async doubtArchive(): Promise<void> {
    const world = this.#world;
    const { objects } = this.#backup.target;
    await this.#archive();
    const drill = this.#cluster.addMachine();
    const flags = { ...RESTORING, joinUrls: [drill.url] };
    const isGrowing = world.chance(0.5);
    if (!isGrowing) {
      this.#crashAll();
      const last = [...objects.keys()].findLast((name) => /\/(log|parts)\//.test(name))!;
      objects.set(last, objects.get(last)!.subarray(1));
    }
    drill.start(flags);
    for (let ms = 0; ms < 2 * WAIT_MS; ms += 2_000) {
      if (isGrowing) await this.#write();
      await this.#run(2_000);
    }
    const reason = this.#cluster.network.empties.get(drill.url)?.reason ?? "it has started";
    if (!reason.includes("kvorumutl backup restore")) throw new Error(`in doubt, ${reason}`);
    world.reach(isGrowing ? "waits at a growing archive" : "waits at a damaged archive");
  }

  async #mount(machine: Machine): Promise<void> {
    machine.mount();
    const presence = this.#cluster.network.empties.get(machine.url)!.presence("");
    if (await this.#world.finish(presence.catch(() => undefined)))
      throw new Error(`${machine.url} says that it is empty, although its data are mounted`);
  }

  /** Starts all members, checks that each has all keys, and adds some. */
  async #serve(flags: Partial<MemberOptions> = {}): Promise<void> {
    this.#startAll(flags);
    await this.#until(() => this.#machines.every(({ serving }) => serving), "does not serve");
    const all = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]), countOnly: true };
    for (const machine of this.#machines) {
      const { count } = await this.#answered(() => this.#cluster.call(machine, "KV", range, all));
      if (count !== this.#keys) throw new Error(`${machine.url} has ${count}/${this.#keys} keys`);
    }
    await this.#write();
  }

  async #write(): Promise<void> {
    const machine = this.#world.pick(this.#machines)!;
    const request = { key: Buffer.from(`key${this.#keys}`) };
    const { header } = await this.#answered(() => this.#cluster.call(machine, "KV", put, request));
    this.#keys++;
    // A follower applies the write a moment later.
    await this.#run(1_000);
    this.#revision = header!.revision;
  }

  async #answered<Response>(call: () => Promise<Response | ApiError>): Promise<Response> {
    for (let tries = 0; tries < 10; tries++) {
      const response = await this.#world.finish(call());
      if (!(response instanceof ApiError)) return response;
    }
    throw stuck(this.#cluster, "refuses requests");
  }

  #archive(): Promise<void> {
    const isArchived = ({ member }: Machine) =>
      member!.consensus.node.isLeader && this.#backup.hasArchived(member!);
    return this.#until(() => this.#machines.some(isArchived), "is not archived");
  }

  async #untilLogged(wanted: string, flags: Partial<MemberOptions>): Promise<void> {
    const logged = new Set<string>();
    const listen = (_: Machine, message: string) => logged.add(message);
    this.#cluster.events.on("log", listen);
    this.#startAll(flags);
    const hasPassed = () => logged.has(wanted) || this.#machines[0]!.member !== undefined;
    await this.#until(hasPassed, `never logs "${wanted}"`, 5);
    this.#cluster.events.off("log", listen);
  }

  async #nobodyStarts(where: string, forMs = WAIT_MS): Promise<void> {
    await this.#run(forMs);
    const started = this.#machines.find(({ member }) => member);
    if (started) throw new Error(`${started.url} has founded a cluster ${where}`);
  }

  async #until(isDone: () => boolean, problem: string, stepMs = 100): Promise<void> {
    for (let ms = 0; !isDone(); ms += stepMs) {
      const reasons = () => [...this.#cluster.network.empties.values()].map((it) => it.reason);
      if (ms > SERVE_MS) throw stuck(this.#cluster, [problem, ...reasons()].join("\n"));
      await this.#run(stepMs);
    }
  }

  /** Lets time pass, in which no member may serve an older state. */
  async #run(forMs: number): Promise<void> {
    for (let leftMs = forMs; leftMs > 0; leftMs -= 100) {
      await this.#world.run(Math.min(leftMs, 100));
      for (const { url, serving } of this.#machines) {
        const revision = serving?.store.store.currentRevision ?? this.#revision;
        if (revision < this.#revision) throw new Error(`${url} serves revision ${revision}`);
      }
    }
  }

  #startAll(flags: Partial<MemberOptions>): void {
    for (const machine of this.#machines) machine.start({ joinUrls: this.#joinUrls, ...flags });
  }

  #crashAll(): void {
    for (const machine of this.#machines) machine.crash(this.#world.pick(CRASH_MODES)!);
  }
}
