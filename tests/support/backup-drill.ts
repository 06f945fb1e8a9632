import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { createPrng, type Prng } from "@kvorum/base";
import { scaled, scratchDirectory, testSeed } from "@kvorum/base/testing";
import { expect, onTestFinished } from "vitest";
import {
  asRoot,
  backupJson,
  backupMetrics,
  type Call,
  enableAuth,
  readState,
  readUnversioned,
} from "./backup.ts";
import { eventually, TestCluster } from "./cluster.ts";
import type { Program } from "./cluster-member.ts";
import { whyNotMixed } from "./etcd-release.ts";
import { findEtcd, findRestorer, KVORUM, startEtcd, startKvorum } from "./processes.ts";
import { auth, deleteRange, kv, lease, put, Rpc } from "./rpc.ts";
import { S3_ENV } from "./s3-server.ts";

/** A cluster under load and faults is destroyed, and restored to revisions at which it was read. */

const seed = testSeed();

const ENGINES = ["lmdb", "leveldb", "sqlite"];
const OUTAGE_MS = 1000 * Number(process.env.KVORUM_BACKUP_OUTAGE_SECONDS ?? 4);
const RESTORES = scaled(3);
/** The states that are read in each phase of the drill. */
const STATES = scaled(1);
/** Every so many rounds begin with a compaction, since the random requests seldom have one. */
const COMPACT_EVERY = 4;
const WITHIN_MS = 90_000;

type State = Awaited<ReturnType<typeof readState>>;

/** Their minimum lease TTLs differ, so each new leader takes a base, from its own engine. */
export function programsWith(flags: readonly string[]): Program[] {
  return ENGINES.map((engine, i) => ({
    kind: "kvorum",
    engine,
    command: () => [KVORUM, "--election-timeout", `${1000 + 600 * i}`, ...flags],
  }));
}

/** Many are refused, and those are in the log too. */
function randomRequest(call: Call, prng: Prng, revision: number): Promise<unknown> {
  const key = Buffer.from(`key${prng.below(40)}`);
  const ID = BigInt(1 + prng.below(8));
  const [name, role] = [`user${prng.below(5)}`, `role${prng.below(4)}`];
  const value = Buffer.from(`value${prng.below(1e9)}`);
  const request = { $case: "requestPut", value: put({ key, value }) } as const;
  const perm = { permType: prng.below(3), key, rangeEnd: Buffer.alloc(0) };
  const requests = [
    ...Array(6).fill(() => call(kv.put, put({ key, value }))),
    ...Array(3).fill(() => call(kv.put, put({ key, value, lease: ID }))),
    () => call(kv.txn, { compare: [], success: [{ request }], failure: [] }),
    () => call(kv.deleteRange, deleteRange({ key, rangeEnd: Buffer.from(`${key}5`) })),
    () => call(lease.leaseGrant, { ID, TTL: ID < 4n ? 4 : 1000 + prng.below(1000) }),
    () => call(lease.leaseGrant, { ID, TTL: 500 }),
    () => call(lease.leaseRevoke, { ID }),
    () => call(auth.userAdd, { name, password: "secret", hashedPassword: "", options: undefined }),
    () => call(auth.userGrantRole, { user: name, role }),
    () => call(auth.roleAdd, { name: role }),
    () => call(auth.roleGrantPermission, { name: role, perm }),
    () => (prng.below(2) ? call(auth.userDelete, { name }) : call(auth.roleDelete, { role })),
    () =>
      prng.below(4) || call(kv.compact, { revision: revision - prng.below(30), physical: false }),
  ];
  return requests[prng.below(requests.length)]!();
}

/** Sends random requests, and between them reads the whole state through the API. */
export class Load {
  readonly states: State[] = [];
  readonly #prng = createPrng(seed);
  readonly cluster: TestCluster;

  constructor(cluster: TestCluster) {
    this.cluster = cluster;
  }

  async run(until: { readonly states: number; readonly durationMs?: number }): Promise<void> {
    const [count, endMs] = [
      this.states.length + until.states,
      Date.now() + (until.durationMs ?? 0),
    ];
    while (this.states.length < count || Date.now() < endMs) {
      this.states.push(await eventually("state", WITHIN_MS, () => this.#round()));
      await delay(Math.max(0, Math.min(1_000, endMs - Date.now())));
    }
  }

  /** Undefined if an expiry or a late request came between the put and the reads. */
  async #round(): Promise<State | undefined> {
    const running = this.cluster.running();
    const call = await asRoot(running[this.#prng.below(running.length)]!.rpc, 5_000);
    const revision = this.states.at(-1)?.revision ?? 1;
    if (this.states.length % COMPACT_EVERY === COMPACT_EVERY - 1) {
      await call(kv.compact, { revision: revision - 1, physical: false }).catch((error) => {
        if (!String(error).includes("has been compacted")) throw error;
      });
    }
    await Promise.allSettled(
      Array.from({ length: 25 }, () => randomRequest(call, this.#prng, revision)),
    );
    const before = await readUnversioned(call);
    const { header } = await call(kv.put, put({ key: Buffer.from("round") }));
    const state = await readState(call);
    const isStill =
      state.revision === header!.revision && isDeepStrictEqual(state.unversioned, before);
    return isStill ? state : undefined;
  }
}

/** The member that uploads, once its metrics pass the check. */
function uploader(cluster: TestCluster, check = (_: Record<string, number>) => true) {
  return eventually(`uploader with ${check}`, WITHIN_MS, async () => {
    for (const member of cluster.running().filter(({ spec }) => spec.program.kind === "kvorum")) {
      const metrics = await backupMetrics(member.endpoint);
      if (metrics.active === 1 && check(metrics)) return member;
    }
    return undefined;
  });
}

function baseTimeIn(metrics: Record<string, number>): number {
  return metrics.last_base_timestamp_seconds ?? 0;
}

export function archived(cluster: TestCluster, revision: number) {
  return uploader(cluster, (metrics) => metrics.revision! >= revision);
}

/** Restores into a member, by Kvorum or by etcd's own tool, and reads it. */
export async function restoredState(
  source: string[],
  revision: number,
  server: string,
): Promise<State> {
  const directory = scratchDirectory("restored");
  const [dataDir, file] = [join(directory, "data"), join(directory, "snapshot.db")];
  const to = server === "etcd" ? ["--output", file] : ["--data-dir", dataDir, "--backend", server];
  const point = ["--to-revision", `${revision}`, "--bump-revision=0"];
  const report = await backupJson("restore", ...source, ...point, ...to);
  expect(report.revision).toBe(revision);
  const etcd = findEtcd()!;
  if (server === "etcd") {
    const restoring = ["snapshot", "restore", file, "--data-dir", dataDir];
    execFileSync(findRestorer(etcd), restoring, { stdio: "pipe" });
  }
  // A long election timeout keeps short leases from expiring before they are read.
  const options = { dataDir, args: ["--election-timeout", server === "etcd" ? "5000" : "50000"] };
  const node = await (server === "etcd" ? startEtcd(etcd, options) : startKvorum(server, options));
  const rpc = new Rpc(node.endpoint);
  try {
    return await readState(await asRoot(rpc));
  } finally {
    rpc.close();
    await node.stop("SIGKILL");
  }
}

export async function destroyAndRestore(
  url: string,
  flags: string[],
  setDown: (isDown: boolean) => void,
) {
  const programs = programsWith(["--backup-url", url, ...flags]);
  const cluster = await TestCluster.start({ programs, args: ["--bcrypt-cost", "4"] });
  onTestFinished(() => cluster.stop("SIGKILL"));
  await enableAuth(cluster.at(0).rpc);
  await archived(cluster, 1);
  const load = new Load(cluster);
  const killLeader = async () => {
    const leader = await uploader(cluster);
    await leader.stop("SIGKILL");
    await load.run({ states: STATES, durationMs: 2_000 });
    leader.launch();
    await leader.serving();
  };
  await load.run({ states: STATES + 1 });
  const firstLeader = await uploader(cluster, (metrics) => baseTimeIn(metrics) > 0);
  const firstBase = baseTimeIn(await backupMetrics(firstLeader.endpoint));
  await killLeader();
  // The verification compares this second base with the replay of the first.
  await uploader(cluster, (metrics) => baseTimeIn(metrics) > firstBase);
  setDown(true);
  await load.run({ states: STATES, durationMs: OUTAGE_MS / 2 });
  await uploader(cluster, (metrics) => {
    const hasError = Object.keys(metrics).some((name) => name.startsWith("last_error_info{"));
    return hasError && metrics.lag_seconds !== 0;
  });
  await killLeader();
  await load.run({ states: STATES, durationMs: OUTAGE_MS / 2 });
  // Whoever leads next has the backlog only in its WAL.
  await cluster.stopProcesses("SIGKILL");
  await cluster.launchAll();
  setDown(false);
  await killLeader();
  await load.run({ states: STATES + 1 });
  await archived(cluster, load.states.at(-1)!.revision);
  for (const { log } of cluster.members) expect(log).not.toContain(S3_ENV.AWS_SECRET_ACCESS_KEY);
  await cluster.stopProcesses("SIGKILL");
  for (const member of cluster.members) member.wipe();

  const source = [url, ...flags];
  const verified = await backupJson("verify", ...source);
  expect(verified).toMatchObject({ ranges: [{ firstRevision: 1 }], problems: [] });
  expect(verified.comparedBases).toBeGreaterThan(0);
  const { windows } = await backupJson("list", ...source);
  expect(windows).toMatchObject([{ lastRevision: verified.ranges[0].lastRevision }]);
  const prng = createPrng(seed);
  const noEtcd = whyNotMixed();
  if (noEtcd !== undefined) console.log(`skipped: serving a restored revision by etcd: ${noEtcd}`);
  expect(load.states.at(-1)!.compactRevision).toBeGreaterThan(1);
  const drawn = Array.from({ length: RESTORES }, (_, i) => ({
    state: load.states.splice(prng.below(load.states.length), 1)[0]!,
    server: i === 0 && noEtcd === undefined ? "etcd" : ENGINES[i % ENGINES.length]!,
  }));
  // Two at a time, since much of a restore waits for the disk.
  const restoreAll = async () => {
    for (let next = drawn.shift(); next !== undefined; next = drawn.shift()) {
      const { state, server } = next;
      expect(await restoredState(source, state.revision, server)).toEqual(state);
    }
  };
  await Promise.all([restoreAll(), restoreAll()]);
}
