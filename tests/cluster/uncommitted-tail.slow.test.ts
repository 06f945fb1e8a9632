import { cpSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import { backupJson, backupMetrics } from "../support/backup.ts";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { startKvorum } from "../support/processes.ts";
import { kv, put } from "../support/rpc.ts";

/** What becomes of the writes of a member that is left alone. */

async function launched(args: string[] = []): Promise<TestCluster> {
  const cluster = await TestCluster.create({ programs: Array(2).fill(kvorumOn("lmdb")), args });
  onTestFinished(() => cluster.stop("SIGKILL"));
  await cluster.launchAll();
  return cluster;
}

test("a snapshot with a WAL's tail repairs a member only once that is committed", async () => {
  // An entry that the engine has is known to be committed, and so no part of the tail.
  const cluster = await launched(["--backend-batch-interval=1h"]);
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  await leader.rpc.call(kv.put, put({ key: Buffer.from("tail") }));
  await leader.stop("SIGKILL");
  await follower.stop("SIGKILL");
  const directory = scratchDirectory("tail");
  const [file, copy] = [join(directory, "snap"), join(directory, "copy")];
  const { dataDir } = leader.spec;
  cpSync(dataDir, copy, { recursive: true });
  const saved = await run(kvorumutl, ["snapshot", "save", file, "--data-dir", dataDir]);
  expect(saved).toMatchObject({ code: 0, err: expect.stringContaining("WAL's tail") });
  const repair = (...more: string[]) => run(kvorumutl, ["repair", "--snapshot", file, ...more]);
  expect((await repair("--data-dir", copy, "--force")).err).toContain("knew to be committed");
  const forced = await startKvorum("lmdb", { dataDir: copy, args: ["--force-new-cluster"] });
  await forced.stop();
  expect(await repair("--data-dir", copy)).toMatchObject({ code: 0 });
}, 120_000);

test("the backup begins a new timeline after --force-new-cluster", async () => {
  const url = `file://${scratchDirectory("archive")}`;
  const cluster = await launched(["--backup-url", url]);
  const leader = await cluster.leader();
  const { header } = await leader.rpc.call(kv.put, put({ key: Buffer.from("k") }));
  const archived = async () => (await backupMetrics(leader.endpoint)).revision;
  await expect.poll(archived).toBe(header!.revision);
  await cluster.stopProcesses();
  const args = ["--force-new-cluster", "--backup-url", url, "--log-level", "info"];
  const forced = await startKvorum("lmdb", { dataDir: leader.spec.dataDir, args });
  onTestFinished(() => forced.stop().then(() => {}));
  await expect.poll(() => forced.log()).toMatch(/began a backup timeline|continuing the backup/);
  const { windows } = await backupJson("list", url);
  expect(new Set(windows.map(({ timeline }: { timeline: string }) => timeline)).size).toBe(2);
}, 120_000);
