import { syncBuiltinESMExports } from "node:module";
import zlib from "node:zlib";
import { ApiError, etcdserverpb } from "@kvorum/api";
import type { CrashMode } from "@kvorum/base";
import { beforeAll, vi } from "vitest";
import type { MemberOptions } from "../../../packages/server/src/boot/member-options.ts";
import type { Machine } from "./machine.ts";
import { stuck } from "./run-seed.ts";
import { SimulatedBackup } from "./simulated-backup.ts";
import { SimulatedCluster } from "./simulated-cluster.ts";
import type { World } from "./world.ts";

const { put, range } = etcdserverpb.KVDefinition.methods;

export const CRASH_MODES: readonly CrashMode[] = ["drop", "keep", "tear"];
/** It outlasts the quiet time. */
export const WAIT_MS = 15_000;
const SERVE_MS = 120_000;
/** What the manual recommends for a cluster that runs. */
export const RESTORING = { restoresFromBackup: true, initialClusterState: "existing" } as const;

/** A cluster with --join and a backup, and the keys that it has acknowledged. */
export class BackedUpCluster {
  readonly backup = new SimulatedBackup();
  readonly cluster: SimulatedCluster;
  machines: readonly Machine[];
  /** The list of a member's next start. */
  joinUrls: readonly string[];
  /** The acknowledged keys, and the revision of the last. */
  keys = 0;
  revision = 1;
  readonly #world: World;

  constructor(world: World, { size = 3 } = {}) {
    const options = { size, hasDamage: false, hasJoin: true, hasHosts: true };
    this.#world = world;
    this.cluster = new SimulatedCluster(world, { ...options, backup: this.backup });
    this.machines = [...this.cluster.machines];
    this.joinUrls = this.machines.map(({ url }) => url);
  }

  /** Starts all members, checks that each has all keys, and adds some. */
  async serve(flags: Partial<MemberOptions> = {}): Promise<void> {
    this.startAll(flags);
    await this.until(() => this.machines.every(serves), "does not serve");
    const all = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]), countOnly: true };
    for (const machine of this.machines) {
      const { count } = await this.answered(() => this.cluster.call(machine, "KV", range, all));
      if (count !== this.keys) throw new Error(`${machine.url} has ${count}/${this.keys} keys`);
    }
    await this.write();
  }

  async write(): Promise<void> {
    const machine = this.#world.pick(this.machines)!;
    const request = { key: Buffer.from(`key${this.keys}`) };
    const { header } = await this.answered(() => this.cluster.call(machine, "KV", put, request));
    this.keys++;
    // A follower applies the write a moment later.
    await this.run(1_000);
    this.revision = header!.revision;
  }

  async answered<Response>(call: () => Promise<Response | ApiError>): Promise<Response> {
    for (let tries = 0; tries < 10; tries++) {
      const response = await this.#world.finish(call());
      if (!(response instanceof ApiError)) return response;
    }
    throw stuck(this.cluster, "refuses requests");
  }

  archive(): Promise<void> {
    const isArchived = ({ member }: Machine) =>
      member!.consensus.node.isLeader && this.backup.hasArchived(member!);
    return this.until(() => this.machines.some(isArchived), "is not archived");
  }

  async untilLogged(wanted: string, flags: Partial<MemberOptions>): Promise<void> {
    const logged = new Set<string>();
    const listen = (_: Machine, message: string) => logged.add(message);
    this.cluster.events.on("log", listen);
    this.startAll(flags);
    const hasPassed = () => logged.has(wanted) || this.machines[0]!.member !== undefined;
    await this.until(hasPassed, `never logs "${wanted}"`, 5);
    this.cluster.events.off("log", listen);
  }

  async nobodyStarts(where: string, forMs = WAIT_MS): Promise<void> {
    await this.run(forMs);
    const started = this.machines.find(({ member }) => member);
    if (started) throw new Error(`${started.url} has founded a cluster ${where}`);
  }

  async until(isDone: () => boolean, problem: string, stepMs = 100): Promise<void> {
    for (let ms = 0; !isDone(); ms += stepMs) {
      const reasons = () => [...this.cluster.network.empties.values()].map((it) => it.reason);
      if (ms > SERVE_MS) throw stuck(this.cluster, [problem, ...reasons()].join("\n"));
      await this.run(stepMs);
    }
  }

  /** Lets time pass, in which no member may serve an older state. */
  async run(forMs: number): Promise<void> {
    for (let leftMs = forMs; leftMs > 0; leftMs -= 100) {
      await this.#world.run(Math.min(leftMs, 100));
      for (const { url, serving } of this.machines.filter(serves)) {
        const revision = serving!.store.store.currentRevision;
        if (revision < this.revision) throw new Error(`${url} serves revision ${revision}`);
      }
    }
  }

  startAll(flags: Partial<MemberOptions>): void {
    for (const machine of this.machines) machine.start({ joinUrls: this.joinUrls, ...flags });
  }

  crashAll(): void {
    for (const machine of this.machines) machine.crash(this.#world.pick(CRASH_MODES)!);
  }
}

/** Whether a client would get anything but a refusal. */
export function serves({ serving }: Machine): boolean {
  return serving !== undefined && serving.phase.fence === undefined;
}

/** The random part of a timeline's name is not the seed's, and neither is a hash of it. */
export function dropRandomNames(trace: string[] | undefined): void {
  for (const [i, line] of trace?.entries() ?? [])
    trace![i] = line.replaceAll(/(Z|hash)[- ]\w{8}/g, "$1");
}

/** Node's thread pool codes the archive's objects in real time, which no seed could replay. */
export function codeArchiveInThisThread(): void {
  beforeAll(() => {
    const inThisThread = (code: typeof zlib.brotliCompressSync) =>
      ((bytes: Buffer, options: zlib.BrotliOptions, done: zlib.CompressCallback) =>
        done(null, code(bytes, options))) as typeof zlib.brotliCompress;
    const { brotliCompressSync: compress, brotliDecompressSync: decompress } = zlib;
    const spies = [
      vi.spyOn(zlib, "brotliCompress").mockImplementation(inThisThread(compress)),
      vi.spyOn(zlib, "brotliDecompress").mockImplementation(inThisThread(decompress)),
    ];
    syncBuiltinESMExports();
    return () => {
      for (const spy of spies) spy.mockRestore();
      syncBuiltinESMExports();
    };
  });
}
