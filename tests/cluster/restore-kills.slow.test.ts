import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { createPrng } from "@kvorum/base";
import { scratchDirectory, testSeed } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { asRoot, enableAuth } from "../support/backup.ts";
import { archived } from "../support/backup-drill.ts";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { kv, put, range } from "../support/rpc.ts";
import { S3_ENV, startS3, whyNoS3 } from "../support/s3-server.ts";
import { testUnless } from "../support/skip.ts";

/** Three members lose their disks, and the one that restores the backup is killed at each step. */

const KEYS = 200;
const PATIENT = { timeout: 120_000, interval: 2 };

/** A line of the founder's log, and the longest time from it to the kill. */
const STEPS = [
  ["restoring from the backup", 300],
  ["founding a cluster from the backup", 10],
  ["Recovering from snapshot backend", 100],
  ["hashing the restored data", 300],
  ["admitted a member", 300],
] as const;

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
  await Promise.all(values.map((value, i) => call(kv.put, put({ key: keyOf(i), value }))));
  await archived(cluster, KEYS + 1);

  await cluster.stopProcesses("SIGKILL");
  for (const member of members) member.wipe();
  for (const member of members) member.launch();
  for (const [i, [, spanMs]] of STEPS.entries()) {
    // The last kill may have come after this step.
    const isReached = () => STEPS.slice(i).some(([line]) => founder.log.includes(line));
    await vi.waitUntil(() => isReached() || founder.log.includes("published local"), PATIENT);
    await delay(prng.below(spanMs));
    await founder.stop("SIGKILL");
    founder.launch();
  }
  for (const member of members) {
    await expect.poll(() => member.log, PATIENT).toContain("ready to serve client requests");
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

test("a restore from a directory outlasts kills", { timeout: 600_000 }, () =>
  restoreDespiteKills(["--backup-url", `file://${scratchDirectory("archive")}`]),
);

testUnless(whyNoS3())("a restore from S3 outlasts kills", { timeout: 600_000 }, async () => {
  for (const [name, value] of Object.entries(S3_ENV)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
  const s3 = await startS3();
  onTestFinished(() => s3.stop());
  const server = ["--backup-s3-endpoint", s3.endpoint, "--backup-s3-path-style"];
  await restoreDespiteKills(["--backup-url", `s3://${s3.bucket}/prod`, ...server]);
});
