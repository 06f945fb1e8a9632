import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { createPrng } from "@kvorum/base";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import { beforeAll, expect, onTestFinished, vi } from "vitest";
import { asRoot, backupMetrics, enableAuth } from "../support/backup.ts";
import { archived, destroyAndRestore } from "../support/backup-drill.ts";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { ctlAt } from "../support/on-call.ts";
import { startKvorum } from "../support/processes.ts";
import { kv, put, range } from "../support/rpc.ts";
import { S3_ENV, type S3Server, startS3, whyNoS3 } from "../support/s3-server.ts";
import { testUnless } from "../support/skip.ts";

const PATIENT = { timeout: 90_000 };

let s3: S3Server;

beforeAll(async () => {
  if (whyNoS3() !== undefined) return;
  for (const [name, value] of Object.entries(S3_ENV)) vi.stubEnv(name, value);
  s3 = await startS3();
  return async () => {
    vi.unstubAllEnvs();
    await s3.stop();
  };
}, 300_000);

const s3Flags = () => ["--backup-s3-endpoint", s3.endpoint, "--backup-s3-path-style"];

testUnless(whyNoS3())(
  "a restart doesn't make a stale backup look current",
  { timeout: 300_000 },
  async () => {
    const args = ["--backup-url", `s3://${s3.bucket}/stale`, ...s3Flags()];
    const dataDir = join(scratchDirectory("stale"), "data");
    const start = async () => {
      const node = await startKvorum("lmdb", { dataDir, args });
      onTestFinished(() => node.stop("SIGKILL"));
      return { node, metrics: () => backupMetrics(node.endpoint) };
    };
    const first = await start();
    await expect.poll(first.metrics, PATIENT).toMatchObject({ lag_seconds: 0, revision: 1 });
    s3.setHanging(true);
    onTestFinished(() => s3.setHanging(false));
    await ctlAt(first.node.endpoint).text(["put", "k", "v"]);
    await first.node.stop("SIGKILL");

    const { metrics } = await start();
    await expect.poll(metrics, PATIENT).toMatchObject({ active: 1 });
    expect(await metrics()).not.toHaveProperty("lag_seconds");
    s3.setHanging(false);
    await expect.poll(metrics, PATIENT).toMatchObject({ lag_seconds: 0, revision: 2 });
  },
);

testUnless(whyNoS3())("a destroyed cluster is restored from S3", { timeout: 600_000 }, async () => {
  const keyFile = join(scratchDirectory("key"), "key");
  writeFileSync(keyFile, randomBytes(32).toString("hex"));
  const flags = [...s3Flags(), "--backup-key-file", keyFile];
  await destroyAndRestore(`s3://${s3.bucket}/prod/etcd`, flags, s3.setDown);
});

const KEYS = 200;
/** All at once, the last puts may wait for longer than a request's time-out. */
const PUTS_AT_ONCE = 20;
const CLOSELY = { timeout: 120_000, interval: 5 };

/** A line of the founder's log, and the longest time from it to the kill. */
const STEPS = [
  ["restoring from the backup", 300],
  ["founding a cluster from the backup", 10],
  ["Recovering from snapshot backend", 100],
  ["hashing the restored data", 300],
  ["admitted a member", 300],
] as const;

/** Three members lose their disks, and the one that restores the backup is killed at each step. */
async function restoreDespiteKills(flags: readonly string[]): Promise<void> {
  const prng = createPrng(testSeed());
  const args = [...flags, "--restore-from-backup", "--strict-reconfig-check=false"];
  const programs = ["lmdb", "leveldb", "sqlite"].map(kvorumOn);
  const cluster = await TestCluster.create({ programs, args: [...args, "--bcrypt-cost=4"] });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const { members } = cluster;
  const urls = members.map(({ peerUrl }) => peerUrl).sort();
  const founder = members.find(({ peerUrl }) => peerUrl === urls[0])!;
  for (const member of members) member.launch({ join: urls.join() });
  await Promise.all(members.map((member) => member.serving()));
  await enableAuth(founder.rpc);
  const call = await asRoot(founder.rpc);
  const values = Array.from({ length: KEYS }, () => randomBytes(50_000));
  const puts = values.map((value, i) => put({ key: keyOf(i), value }));
  while (puts.length > 0) {
    await Promise.all(puts.splice(0, PUTS_AT_ONCE).map((request) => call(kv.put, request)));
  }
  await archived(cluster, KEYS + 1);

  await cluster.stopProcesses("SIGKILL");
  for (const member of members) member.wipe();
  for (const member of members) member.launch();
  for (const [i, [, spanMs]] of STEPS.entries()) {
    // The last kill may have come after this step.
    const isReached = () => STEPS.slice(i).some(([line]) => founder.log.includes(line));
    await vi.waitUntil(() => isReached() || founder.log.includes("published local"), CLOSELY);
    await delay(prng.below(spanMs));
    await founder.stop("SIGKILL");
    founder.launch();
  }
  for (const member of members) {
    await expect
      .poll(() => member.log, { timeout: CLOSELY.timeout })
      .toContain("ready to serve client requests");
    const all = range({ key: keyOf(0), rangeEnd: keyOf(KEYS), limit: 1 });
    await expect(member.rpc.call(kv.range, all)).rejects.toThrow("user name is empty");
    const { header, count, kvs } = await (await asRoot(member.rpc))(kv.range, all);
    expect([count, values[0]!.equals(kvs[0]!.value)]).toEqual([KEYS, true]);
    expect(header!.revision).toBeGreaterThan(1e12);
  }
}

function keyOf(i: number): Buffer {
  return Buffer.from(String(i).padStart(3, "0"));
}

testUnless(whyNoS3())("a restore from S3 outlasts kills", { timeout: 600_000 }, () =>
  restoreDespiteKills(["--backup-url", `s3://${s3.bucket}/killed`, ...s3Flags()]),
);
