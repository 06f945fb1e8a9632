import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterAll, onTestFinished, vi } from "vitest";
import { destroyAndRestore } from "../support/backup-drill.ts";
import { S3_ENV, startS3, whyNoS3 } from "../support/s3-server.ts";
import { testUnless } from "../support/skip.ts";

afterAll(() => {
  vi.unstubAllEnvs();
});

testUnless(whyNoS3())("a destroyed cluster is restored from S3", { timeout: 600_000 }, async () => {
  for (const [name, value] of Object.entries(S3_ENV)) vi.stubEnv(name, value);
  const s3 = await startS3();
  onTestFinished(s3.stop);
  const keyFile = join(scratchDirectory("key"), "key");
  writeFileSync(keyFile, randomBytes(32).toString("hex"));
  const flags = ["--backup-s3-endpoint", s3.endpoint, "--backup-s3-path-style"];
  flags.push("--backup-key-file", keyFile);
  await destroyAndRestore(`s3://${s3.bucket}/prod/etcd`, flags, s3.setDown);
});
