import {
  type Clock,
  type CrashMode,
  MemoryFileSystem,
  type Prng,
  SimulatedClock,
  syncNames,
  type Timer,
} from "@kvorum/base";
import type { MemberOptions } from "../../packages/server/src/boot/member-options.ts";
import { repeatStart } from "../../packages/server/src/boot/repeat-start.ts";
import { dataDirPaths } from "../../packages/server/src/data-dir/data-dir-paths.ts";
import { restoreSnapshot } from "../../packages/server/src/data-dir/snapshot/restore-snapshot.ts";
import type { RepairHost } from "../../packages/server/src/operations/repair/open-or-repair.ts";
import { Member } from "../../packages/server/src/process/member/member.ts";
import { PeerClient } from "../../packages/server/src/replication/peer/peer-client.ts";
import { gates } from "../../packages/server/src/shared/config/feature-gates.ts";
import { createMetrics } from "../../packages/server/src/shared/observe/metrics.ts";
import { Phase } from "../../packages/server/src/shared/observe/phase.ts";
import { SimulatedEngine } from "./simulated-engine.ts";

const PEER_URL = "http://127.0.0.1:1";
const DATA_DIR = "/data";
const CLUSTER_TOKEN = "simulated";
export const PATHS = dataDirPaths(DATA_DIR);
/** By default, the disk and the engine take up to this long for an operation. */
const LATENCY_MS_MAX = 3;
const START_WITHIN_MS = 60_000;

/** A clock that stops for one process when that process dies; the world's goes on. */
class ProcessClock implements Clock {
  readonly #world: Clock;
  isDead = false;

  constructor(world: Clock) {
    this.#world = world;
  }
  wallMs(): number {
    return this.#world.wallMs();
  }
  nowMs(): number {
    return this.#world.nowMs();
  }
  after(delayMs: number, callback: () => void): Timer {
    return this.#world.after(delayMs, () => this.#call(callback));
  }
  every(periodMs: number, callback: () => void): Timer {
    const timer = this.#world.every(periodMs, () => {
      if (this.isDead) timer.clear();
      else callback();
    });
    return timer;
  }
  soon(callback: () => void): void {
    this.#world.soon(() => this.#call(callback));
  }
  #call(callback: () => void): void {
    if (!this.isDead) callback();
  }
}

/** The machine that a member runs on. */
export interface SimulatedMachine {
  /** Shared by the members of a cluster. */
  readonly clock?: SimulatedClock;
  readonly diskLatencyMsMax?: number;
  readonly commitLatencyMs?: number;
}

/**
 * A whole member, log and engine included, on a simulated disk and in simulated time; it can be
 * crashed at any moment and started again on what the crash left.
 */
export class SimulatedMember {
  readonly clock: SimulatedClock;
  readonly stores: SimulatedEngine;
  readonly #commitLatencyMs: number;
  readonly #prng: Prng;
  readonly #options: Partial<MemberOptions>;
  /** What the member reported as its end, other than a crash. */
  readonly faults: unknown[] = [];
  #fs: MemoryFileSystem;
  #process: ProcessClock;
  #member: Member | undefined;
  #isLogBroken = false;

  constructor(prng: Prng, options: Partial<MemberOptions> = {}, machine: SimulatedMachine = {}) {
    this.clock = machine.clock ?? new SimulatedClock();
    this.#commitLatencyMs = machine.commitLatencyMs ?? LATENCY_MS_MAX;
    this.#prng = prng;
    this.stores = new SimulatedEngine(prng);
    this.#options = options;
    this.#process = new ProcessClock(this.clock);
    this.#fs = new MemoryFileSystem({
      seed: prng.below(2 ** 32),
      clock: this.clock,
      latencyMsMax: machine.diskLatencyMsMax ?? LATENCY_MS_MAX,
    });
  }

  get member(): Member {
    if (this.#member === undefined) throw new Error("the member is not running");
    return this.#member;
  }

  /** A crash replaces it. */
  get fileSystem(): MemoryFileSystem {
    return this.#fs;
  }

  /** Starts the member and lets time pass until it serves. */
  async start(): Promise<Member> {
    const starting = this.begin();
    const member = await this.#waitFor(starting);
    this.#member = member;
    return member;
  }

  /**
   * A start that may be crashed before it is through.
   * @param optionsFor options for this start alone, given the new process's clock
   */
  async begin(
    optionsFor: (clock: Clock) => Partial<MemberOptions> = () => ({}),
    onOpened: (member: Member) => void = () => {},
    repairHost: RepairHost = {},
  ): Promise<Member> {
    this.#process = new ProcessClock(this.clock);
    const options = { ...this.#memberOptions(this.#process), ...optionsFor(this.#process) };
    const hosted = { ...options, phase: new Phase(options) };
    const start = () => Member.start(hosted, (_, member) => onOpened(member), repairHost);
    const member = await repeatStart(hosted, start);
    member.phase.enter("serving");
    return member;
  }

  /** Makes the data directory from a snapshot file. The member is named after its peer URL. */
  async restore(
    snapshot: Uint8Array,
    {
      url,
      initialCluster,
      jumps = false,
    }: { url: string; initialCluster: string; jumps?: boolean },
  ): Promise<void> {
    const file = "/snapshot.db";
    await this.#fs.writeFile(file, snapshot);
    await restoreSnapshot({
      fs: this.#fs,
      file,
      engine: this.#engine(this.clock),
      name: url,
      dataDir: DATA_DIR,
      initialCluster,
      initialClusterToken: CLUSTER_TOKEN,
      initialAdvertisePeerUrls: [url],
      skipHashCheck: false,
      bumpRevision: 0,
      markCompacted: false,
      jumps,
      lock: async () => ({ release: async () => {} }),
    });
  }

  /** Copies the data directory of another machine, which is stopped. */
  async copyDiskOf(other: SimulatedMember, path = DATA_DIR): Promise<void> {
    const [from, to] = [other.#fs, this.#fs];
    const store = await other.stores.storeIn(from, path);
    if (store !== undefined) return (await this.stores.create(to, path)).rollBack(store.copy());
    await to.makeDirectory(path);
    for (const name of await from.list(path)) {
      const each = `${path}/${name}`;
      if ((await from.stat(each))!.isDirectory) await this.copyDiskOf(other, each);
      else await to.writeFile(each, await from.readFile(each));
    }
    await syncNames(to, path);
  }

  /** The log's next write fails. The member reports a fault then, which is not noted. */
  breakLog(): void {
    this.#isLogBroken = true;
    this.#fs.inject({ operation: "write", code: "EIO", pathPart: ".wal" });
  }

  /** Ends the process, and the power with it, at this moment. */
  crash(mode: CrashMode): void {
    this.#process.isDead = true;
    this.#isLogBroken = false;
    this.#member = undefined;
    this.#fs = this.#fs.crash(mode);
    this.stores.crash();
  }

  async stop(): Promise<void> {
    await this.#waitFor(this.member.stop());
    this.#process.isDead = true;
    this.#member = undefined;
  }

  /** Lets time pass until `promise` settles. */
  async #waitFor<Value>(promise: Promise<Value>): Promise<Value> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    for (let ms = 0; !isSettled; ms++) {
      if (ms > START_WITHIN_MS) throw new Error("nothing happened for a simulated minute");
      await this.clock.run(1);
    }
    return promise;
  }

  #memberOptions(clock: ProcessClock): Omit<MemberOptions, "phase"> {
    const quiet = () => {};
    return {
      name: "default",
      dataDir: DATA_DIR,
      walDir: undefined,
      engine: this.#engine(clock),
      lockDirectory: async () => ({ release: async () => {} }),
      initialCluster: () => new Map([["default", [PEER_URL]]]),
      initialClusterToken: CLUSTER_TOKEN,
      initialClusterState: "new" as const,
      advertisePeerUrls: [PEER_URL],
      advertiseClientUrls: ["http://127.0.0.1:2"],
      dialTls: undefined,
      peerClient: new PeerClient({ clock, electionTimeoutMs: 1_000 }),
      heartbeatIntervalMs: 100,
      electionTimeoutMs: 1_000,
      preVote: true,
      learnersMax: 1,
      strictReconfigCheck: true,
      snapshotCountEntries: 30,
      snapshotCatchUpEntries: 10,
      walSegmentBytes: 16_384,
      walsMax: 5,
      snapshotsMax: 5,
      unsafeNoSync: false,
      quotaBytes: -1,
      requestBytesMax: 1_572_864,
      txnOpsMax: 128,
      commitIntervalMs: 20,
      commitOpsMax: 200,
      valueCacheBytes: 10_000,
      compactionBatchKeys: 10,
      compactionSleepMs: 1,
      indexCheckpoints: { sinceBytesMin: 1, checkIntervalMs: 2 },
      watchProgressIntervalMs: 600_000,
      slowApplyMs: 100,
      slowRequestMs: 300,
      concurrentStreamsMax: 100,
      keepalive: { minTimeMs: 5_000, intervalMs: 7_200_000, timeoutMs: 20_000 },
      clock,
      fs: this.#fs,
      prng: this.#prng,
      logger: { debug: quiet, info: quiet, warn: quiet, error: quiet, fatal: quiet },
      metrics: createMetrics({
        services: [],
        extensive: false,
        clock,
        featureGates: Object.fromEntries(
          Object.entries(gates).map(([name, gate]) => [name, gate.default]),
        ) as Record<keyof typeof gates, boolean>,
        stats: () => ({}),
        facts: () => ({
          serverVersion: "3.7.5",
          runtimeVersion: process.version,
          memberId: undefined,
          clusterVersion: undefined,
          engine: "memory",
        }),
      }),
      onFault: (error) => {
        if (!clock.isDead && !this.#isLogBroken) this.faults.push(error);
      },
      onRemoved: quiet,
      ...this.#options,
    };
  }

  /** A commit becomes durable after a delay. */
  #engine(clock: Clock): MemberOptions["engine"] {
    return this.stores.engineOf(this.#fs, (apply) => {
      clock.after(this.#commitLatencyMs, apply);
    });
  }
}
