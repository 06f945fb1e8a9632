import { fileURLToPath } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { etcdserverpb } from "@kvorum/api";
import { createPrng, type Prng } from "@kvorum/base";
import { scaled, testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { CheckedLoad, isAway } from "../support/checked-load.ts";
import { CheckedWatches } from "../support/checked-watches.ts";
import { eventually, idOf, kvorumOn, TestCluster } from "../support/cluster.ts";
import type { ClusterMember, Program } from "../support/cluster-member.ts";
import { hex, plain } from "../support/compare-responses.ts";
import { NO_REPAIR } from "../support/no-repair.ts";
import { kv, lease, maintenance, range } from "../support/rpc.ts";
import { takenInTurn } from "../support/turns.ts";

/**
 * Members whose bounds are so low that a small store goes the ways of a large one: checkpoints,
 * responses in parts, entries that are read back. They are ended and started under load, and must
 * respond as the reference does, a member with the usual bounds that runs throughout.
 * KVORUM_SMALL_BACKENDS says on which engines.
 */

const seed = testSeed();
const rounds = scaled(1);
const engines =
  process.env.KVORUM_SMALL_BACKENDS?.split(",") ??
  takenInTurn(["lmdb", "leveldb", "sqlite"]).map((name, i) =>
    (seed + i) % 2 === 0 ? name : `${name}?values=zstd`,
  );

const MAIN = fileURLToPath(new URL("../../packages/server/src/main.ts", import.meta.url));
const SMALL_LIMITS = new URL("../support/small-limits.mjs", import.meta.url);
const ARGS = ["--snapshot-count", "60", "--snapshot-catchup-entries", "20"];
/** It goes on until a start has had a checkpoint. */
const ROUNDS_MAX = rounds + 3;
const RESPONSES = 100;
const ROUND_MS_MAX = 300_000;
const EVERYTHING = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };

function withSmallLimits(engine: string, prng: Prng): Program {
  const command = () => [
    ...[process.execPath, "--import", `${SMALL_LIMITS}?seed=${prng.below(2 ** 32)}`, MAIN],
    ...["--cache-bytes", `${10 ** (3 + prng.below(5))}`],
    ...["--backend-batch-limit", `${10 ** prng.below(5)}`],
    ...["--compaction-batch-limit", `${10 ** (1 + prng.below(3))}`],
  ];
  return { kind: "kvorum", engine, command };
}

async function lead(cluster: TestCluster, member: ClusterMember): Promise<void> {
  await eventually(`lead of ${member.name}`, ROUND_MS_MAX, async () => {
    const leader = await cluster.leader();
    if (leader === member) return true;
    await leader.rpc.call(maintenance.moveLeader, { targetID: await idOf(member) });
    return undefined;
  });
}

/** What the reference has, the leader must have, too; only a leader tells the keys of a lease. */
async function expectEqualContent(leader: ClusterMember, reference: ClusterMember): Promise<void> {
  const { kvs } = await reference.rpc.call(kv.range, range(EVERYTHING));
  const { leases } = await reference.rpc.call(lease.leaseLeases, {});
  const expected = { kvs, leases: {} as Record<string, string[]> };
  const found = { ...expected, leases: {} as Record<string, string[]> };
  found.kvs = (await leader.rpc.call(kv.range, range(EVERYTHING))).kvs;
  for (const { ID } of leases) {
    expected.leases[`${ID}`] = kvs.flatMap(({ key, lease }) => (lease === ID ? [hex(key)] : []));
    const { keys } = await leader.rpc.call(lease.leaseTimeToLive, { ID, keys: true });
    found.leases[`${ID}`] = keys.map(hex).sort();
  }
  if (!isDeepStrictEqual(found, expected)) expect(plain(found)).toEqual(plain(expected));
}

/** Work in the background that has no response to compare. The member may be ended meanwhile. */
async function maintain({ rpc }: ClusterMember, prng: Prng): Promise<void> {
  const { SnapshotRequest, SnapshotResponse } = etcdserverpb;
  try {
    if (prng.below(2) === 0) await rpc.call(maintenance.defragment, {});
    const call = rpc.stream(
      "/etcdserverpb.Maintenance/Snapshot",
      SnapshotRequest,
      SnapshotResponse,
    );
    await call.end({}).toArray();
  } catch (error) {
    if (!isAway(error)) throw error;
  }
}

test(
  `${engines.join(", ")} respond with small bounds as with the usual ones (seed ${seed})`,
  async () => {
    const prng = createPrng(seed);
    const programs = [kvorumOn("lmdb"), ...engines.map((engine) => withSmallLimits(engine, prng))];
    // A third member keeps the quorum, and takes requests, while another is down.
    if (programs.length < 3) programs.push(kvorumOn("lmdb"));
    const cluster = await TestCluster.start({ programs, args: [...ARGS, NO_REPAIR] });
    const [reference, ...others] = cluster.members as [ClusterMember, ...ClusterMember[]];
    const small = others.slice(0, engines.length);
    const load = new CheckedLoad([...small, ...others], reference, prng);
    const watches = new CheckedWatches(reference, prng);
    const aWhile = () => load.progress(RESPONSES / 2 + prng.below(RESPONSES));
    const seen = { startsByCheckpoint: 0, snapshots: 0 };
    const restart = async (member: ClusterMember) => {
      expect(member.isRunning, `${member.name} runs`).toBe(true);
      await member.stop(prng.below(4) === 0 ? "SIGTERM" : "SIGKILL");
      if (prng.below(2) === 0) await aWhile();
      member.launch();
      await member.serving();
      if (member.log.includes("checkpoint-rev")) seen.startsByCheckpoint++;
      if (member.log.includes("applied snapshot")) seen.snapshots++;
    };
    try {
      for (let round = 0; round < (seen.startsByCheckpoint > 0 ? rounds : ROUNDS_MAX); round++) {
        const victim = small[round % small.length]!;
        load.start();
        watches.start(small);
        await aWhile();
        if (prng.below(3) === 0) await lead(cluster, victim);
        await Promise.all([
          maintain(small[prng.below(small.length)]!, prng),
          aWhile().then(() => restart(victim)),
        ]);
        await aWhile();
        if (prng.below(2) === 0) await restart(victim);
        await Promise.all([load.stop(), watches.stop()]);
        load.check();
        await watches.check(load.compactions);
        await cluster.equalHash();
        await lead(cluster, victim);
        await expectEqualContent(victim, reference);
      }
    } catch (cause) {
      const logs = cluster.members.map(({ name, log }) => `${name}:\n${log.slice(-4_000)}`);
      throw new Error(`seed ${seed}\n${logs.join("\n")}`, { cause });
    } finally {
      watches.close();
      await cluster.stop("SIGKILL");
      await Promise.all([load.stop(), watches.stop()]);
    }
    const report = { ...seen, lists: load.compared, events: watches.compared };
    console.log(report);
    expect(Math.min(report.startsByCheckpoint, report.lists, report.events)).toBeGreaterThan(0);
  },
  (1 + ROUNDS_MAX) * ROUND_MS_MAX,
);
