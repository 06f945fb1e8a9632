import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { idOf, settled, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";
import type { ClusterMember } from "../support/cluster-member.ts";
import { OVERFLOW_MEGABYTES, STALLING } from "../support/cluster-stalling.ts";
import { kv, lease, maintenance, put, range } from "../support/rpc.ts";

const MB = 1_000_000;

async function putLarge({ rpc }: ClusterMember, megabytes: number): Promise<void> {
  const large = put({ key: Buffer.from("large"), value: Buffer.alloc(MB) });
  for (let i = 0; i < megabytes; i++) await settled(() => rpc.call(kv.put, large));
}

const leaderKnownTo = async ({ rpc }: ClusterMember) =>
  (await rpc.call(maintenance.status, {})).leader;

/** The first has been connected longer, so etcd would hand over to it. */
async function followersByConnection(cluster: TestCluster) {
  const [leader, second] = [await cluster.leader(), await cluster.follower()];
  await second.stop();
  second.launch();
  await second.serving();
  return [cluster.members.find((each) => each !== leader && each !== second)!, second] as const;
}

/**
 * How soon a leader notices its stall follows from its own election time-out, so only the others get
 * a long one. The first member then leads, and no election replaces it while it is starved.
 */
async function startWithPatientFollowers(): Promise<TestCluster> {
  const cluster = await TestCluster.create({ programs: Array(3).fill(STALLING) });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const args = [STEADY_LEADER, "--initial-election-tick-advance=false"];
  for (const { spec } of cluster.members.slice(1)) Object.assign(spec, { args });
  await cluster.launchAll();
  return cluster;
}

async function residentBytes(member: ClusterMember): Promise<number> {
  const exposition = await (await fetch(`${member.clientUrl}/metrics`)).text();
  return Number(/^process_resident_memory_bytes (\S+)/m.exec(exposition)?.[1]);
}

test("a member whose engine stalls leaves its backlog in the log, and catches up from there", async () => {
  // With two members, both must acknowledge every entry.
  const cluster = await TestCluster.start({
    programs: Array(2).fill(STALLING),
    args: ["--election-timeout", "3000"],
  });
  try {
    const slow = await cluster.follower();
    const leader = await cluster.leader();
    const stall = join(slow.spec.dataDir, "member", "stall");
    let count = 0;
    const putMegabytes = async (megabytes: number) => {
      for (const end = count + megabytes; count < end; count++) {
        const request = put({ key: Buffer.from(`k${count}`), value: Buffer.alloc(MB, `${count}`) });
        await leader.rpc.call(kv.put, request);
      }
    };
    writeFileSync(stall, "");
    await putMegabytes(60);
    const withFullBuffers = await residentBytes(slow);
    await putMegabytes(200);
    expect((await residentBytes(slow)) - withFullBuffers).toBeLessThan(125 * MB);
    rmSync(stall);
    await cluster.equalHash();

    writeFileSync(stall, "");
    // More than the write buffer, the apply queue and the log keep in memory, at 16 MiB each.
    await putMegabytes(60);
    expect(slow.log).not.toContain("applied snapshot");
    await slow.stop("SIGKILL");
    rmSync(stall);
    slow.launch();
    await cluster.equalHash();
    expect(slow.log).not.toContain("applied snapshot");
  } finally {
    await cluster.stop();
  }
}, 300_000);

test.each(["goes on", "is killed"])(
  "a member that installs a snapshot is part of the quorum, and has all when it %s",
  async (fate) => {
    const cluster = await TestCluster.start({
      programs: Array(3).fill(STALLING),
      args: ["--snapshot-count", "20", "--snapshot-catchup-entries", "1", STEADY_LEADER],
    });
    try {
      const slow = await cluster.follower();
      await slow.stop();
      const leader = await cluster.leader();
      const other = await cluster.follower();
      const key = Buffer.from("k");
      for (let i = 0; i < 50; i++) await leader.rpc.call(kv.put, put({ key }));
      await expect.poll(() => leader.log).toContain("saved snapshot to disk");
      const stall = join(slow.spec.dataDir, "member", "stall-install");
      writeFileSync(stall, "");
      slow.launch();
      await expect.poll(() => slow.log).toContain("opened snapshot backend");

      await other.stop("SIGKILL");
      // More than stays in memory, and than a segment of the log holds.
      const value = Buffer.alloc(MB, "v");
      for (let i = 0; i < 70; i++) await leader.rpc.call(kv.put, put({ key, value }));
      await leader.stop("SIGKILL");
      expect(slow.log).not.toContain("applied snapshot");
      if (fate === "is killed") await slow.stop("SIGKILL");
      rmSync(stall);
      if (fate === "is killed") slow.launch();
      other.launch();
      await other.serving();
      const { kvs } = await other.rpc.call(kv.range, range({ key, keysOnly: true }));
      expect(kvs[0]?.version).toBe(120);
      await cluster.equalHash();
    } finally {
      await cluster.stop("SIGKILL");
    }
  },
  300_000,
);

test("a leader that applies nothing lets another lead, so that leases expire", async () => {
  const cluster = await startWithPatientFollowers();
  const [stalled, other] = [await cluster.leader(), await cluster.follower()];
  const stall = join(stalled.spec.dataDir, "member", "stall");
  writeFileSync(stall, "");
  // More than its write buffer takes.
  await putLarge(other, OVERFLOW_MEGABYTES);
  const { ID } = await settled(() => other.rpc.call(lease.leaseGrant, { ID: 0n, TTL: 2 }));
  const key = Buffer.from("lock");
  await settled(() => other.rpc.call(kv.put, put({ key, lease: ID })));
  const holders = async () => (await other.rpc.call(kv.range, range({ key }))).kvs.length;
  await expect.poll(holders).toBe(0);
  expect(stalled.log).toContain("this leader applies no entries");
  rmSync(stall);
  await cluster.equalHash();
}, 180_000);

test("a leader that applies too slowly lets one lead that keeps pace", async () => {
  const cluster = await startWithPatientFollowers();
  const leader = await cluster.leader();
  const [behind, fit] = await followersByConnection(cluster);
  for (const { spec } of [leader, behind]) writeFileSync(join(spec.dataDir, "member", "slow"), "");
  await putLarge(fit, 2 * OVERFLOW_MEGABYTES);
  // On a busy machine the puts hardly outrun the slow engine, so it may take more of them.
  const logAfterPut = () => putLarge(fit, 1).then(() => leader.log);
  await expect.poll(logAfterPut).toContain("this leader applies entries too slowly");
  const { ID } = await settled(() => fit.rpc.call(lease.leaseGrant, { ID: 0n, TTL: 600 }));
  const { TTL } = await fit.rpc.call(lease.leaseTimeToLive, { ID, keys: false });
  expect(TTL).toBeGreaterThan(0);
  expect(await leaderKnownTo(fit)).toBe(await idOf(fit));
}, 180_000);

test("a leader that stops hands over to the member that has applied most", async () => {
  // A voter that was silent for half an election time-out is passed over.
  const cluster = await TestCluster.start({
    programs: Array(3).fill(STALLING),
    args: [STEADY_LEADER],
  });
  try {
    const leader = await cluster.leader();
    const [behind, fit] = await followersByConnection(cluster);
    writeFileSync(join(behind.spec.dataDir, "member", "stall"), "");
    await putLarge(fit, OVERFLOW_MEGABYTES);
    await leader.stop();
    expect(await leaderKnownTo(fit)).toBe(await idOf(fit));
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 180_000);
