import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { beforeAll, expect, onTestFinished, vi } from "vitest";
import { backupMetrics } from "../support/backup.ts";
import { destroyAndRestore } from "../support/backup-drill.ts";
import { ctlAt } from "../support/on-call.ts";
import { startKvorum } from "../support/processes.ts";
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
