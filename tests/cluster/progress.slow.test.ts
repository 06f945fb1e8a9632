import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { beforeAll, expect, test, vi } from "vitest";
import { progressLimits } from "../../packages/base/src/text/progress-lines.ts";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { EmbeddedCluster } from "../support/embedded-cluster.ts";

/** The work that takes minutes in a large store logs its progress. Here every report is a line. */

useSmallSegments();

beforeAll(() => {
  const interval = vi.spyOn(progressLimits, "intervalMs", "get").mockReturnValue(0 as never);
  return () => interval.mockRestore();
});

const KEYS = 20;

/** What the last progress line with this message says was done. */
function doneIn(log: string, message: string, unit: string): number {
  const lines = log.split("\n").filter((line) => line.includes(`"msg":"${message}"`));
  const last = JSON.parse(lines.findLast((line) => line.includes('"time-left"')) ?? "{}");
  expect(last, message).toHaveProperty(`total-${unit}`);
  return last[`done-${unit}`];
}

test("maintenance, a start and snapshots of each format log their progress", async () => {
  const cluster = await EmbeddedCluster.reserve(3);
  const start = (i: number, backend = "leveldb") => {
    const flags = { "snapshot-count": 5, "snapshot-catchup-entries": 1, join: cluster.urls[0]! };
    return cluster.start(i, { flags: { ...flags, backend } });
  };
  const logged = (message: string, unit: string) => doneIn(cluster.logs[0]!, message, unit);
  const first = await start(0);
  const { kv, maintenance } = first.client;
  for (let i = 0; i < 2 * KEYS; i++) await kv.put(`k${i % KEYS}`, "v");
  await kv.compact((await kv.get("k")).header.revision, { physical: true });
  expect(logged("compaction in progress", "records")).toBe(KEYS);
  await maintenance.hashKv(0);
  logged("hash in progress", "bytes");
  await maintenance.defragment();
  logged("defragment in progress", "bytes");
  await first.stop();

  writeFileSync(join(cluster.dataDir(0), "member", "unchecked"), "");
  const { client } = await start(0);
  expect(logged("check of the store in progress", "records")).toBe(KEYS);
  logged("reading of the store in progress", "records");

  for (let i = 0; i < KEYS; i++) await client.kv.put(`k${i}`, "w");
  await start(1);
  expect(logged("snapshot in progress", "bytes")).toBeGreaterThan(0);
  await start(2, "lmdb");
  expect(logged("snapshot in progress", "records")).toBeGreaterThanOrEqual(2 * KEYS);
}, 120_000);

test("a base and its restore log their progress", async () => {
  const cluster = await EmbeddedCluster.reserve(2);
  const directory = join(scratchDirectory("backup"), "archive");
  mkdirSync(directory);
  const flags = { "backup-url": `file://${directory}`, "restore-from-backup": true };
  const former = await cluster.start(0, { flags });
  await expect.poll(() => cluster.logs[0]).toContain("saved a backup base");
  expect(doneIn(cluster.logs[0]!, "backup base in progress", "records")).toBeGreaterThan(0);
  await former.client.kv.put("k", "v");
  await former.stop();
  await cluster.start(1, { flags });
  expect(doneIn(cluster.logs[1]!, "loading a base", "bytes")).toBeGreaterThan(0);
  doneIn(cluster.logs[1]!, "replaying the log", "revisions");
}, 120_000);
