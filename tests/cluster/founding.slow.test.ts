import { cpSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Archive, forecastRestore, openTarget } from "@kvorum/backup";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { type EmbeddedServer, type EmbedOptions, startEmbedded } from "@kvorum/server";
import { expect, onTestFinished, test, vi } from "vitest";
import { backupLimits } from "../../packages/backup/src/limits.ts";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { serverLimits } from "../../packages/server/src/shared/limits.ts";
import { DEADLINE_MS } from "../support/deadline.ts";
import { EmbeddedCluster } from "../support/embedded-cluster.ts";

/**
 * Empty members beside a real backup and real directories. tests/sim/cluster-founding.slow.test.ts
 * has the power losses and the partitions.
 */

useSmallSegments();

const QUICK = { "strict-reconfig-check": false, "election-timeout": 500, "bcrypt-cost": 4 };
const RESTORING = { "restore-from-backup": true, "initial-cluster-state": "existing" };
const ROOT = { username: "root", password: "secret" };

function newBackup() {
  const before = { ...backupLimits };
  // A member that stops at once has its whole backup to upload, however slow the machine is.
  const stop = { stopTimeoutMs: DEADLINE_MS, stopStallMs: DEADLINE_MS };
  Object.assign(backupLimits, { ...stop, signStillMs: 500 });
  onTestFinished(() => void Object.assign(backupLimits, before));
  // A test also puts files beside it.
  const directory = join(scratchDirectory("backup"), "archive");
  mkdirSync(directory);
  return { directory, flags: { ...QUICK, "backup-url": `file://${directory}` } };
}

/** A leader that has lost its quorum can't begin a backup, not even when it stops. */
async function untilArchived(url: string, revision: number): Promise<void> {
  const archive = new Archive({ target: await openTarget(url), key: undefined, clock: nodeClock });
  await expect.poll(() => forecastRestore(archive)).toMatchObject({ outcome: { revision } });
}

/** Starts a member until it gives this reason for its wait. */
async function expectWait(cluster: EmbeddedCluster, options: EmbedOptions, reason: RegExp) {
  const givingUp = new AbortController();
  cluster.logs[0] = "";
  const start = cluster.start(0, { ...options, signal: givingUp.signal });
  await expect.poll(() => cluster.logs[0]).toMatch(reason);
  givingUp.abort();
  await expect(start).rejects.toThrow("given up while it waited");
}

test("a cluster that loses all its disks comes back with its users, again and again", async () => {
  const cluster = await EmbeddedCluster.reserve(3);
  const { flags } = newBackup();
  const startAll = (more: object) => {
    // A start that is given up says what it has waited for.
    const signal = AbortSignal.timeout(DEADLINE_MS);
    const options = { join: cluster.urls, flags: { ...flags, ...more }, signal };
    return Promise.all(
      ["lmdb", "sqlite", "leveldb"].map((backend, i) => cluster.start(i, { ...options, backend })),
    );
  };
  const loseAll = async (members: EmbeddedServer[]) => {
    // The leader stops last, so that no other is elected.
    for (const member of members.toSorted((a, b) => +a.isLeader - +b.isLeader)) await member.stop();
    for (const i of members.keys()) cluster.wipe(i);
  };
  let members = await startAll({});
  const { auth } = members[0]!.client;
  await auth.userAdd(ROOT.username, ROOT.password);
  await auth.userGrantRole("root", "root");
  await auth.enable();
  for (const round of [1, 2]) {
    const { header } = await members[1]!.createClient({ auth: ROOT }).kv.put(`key${round}`, "v");
    await untilArchived(flags["backup-url"], header!.revision);
    await loseAll(members);
    members = await startAll(RESTORING);
    await expect(members[2]!.client.kv.get("key1")).rejects.toThrow("user name is empty");
    const found = await members[2]!.createClient({ auth: ROOT }).kv.get("key", { prefix: true });
    expect([found.count, found.header!.revision > header!.revision]).toEqual([round, true]);
  }
  expect(cluster.faults).toEqual([]);
}, 180_000);

test("a sole member waits beside a backup that it may not or can't restore", async () => {
  const cluster = await EmbeddedCluster.reserve(1);
  const { directory, flags } = newBackup();
  const restoring = { flags: { ...flags, ...RESTORING } };
  await expectWait(cluster, restoring, /initial-cluster-state is .+existing/);
  for (const value of ["old", "new"]) {
    const member = await cluster.start(0, { flags });
    await member.client.kv.put("key", value);
    await member.stop();
  }
  cluster.wipe(0);
  await expectWait(cluster, { flags }, /holds the backup of a cluster.*--restore-from-backup/);
  const files = readdirSync(directory, { recursive: true, encoding: "utf8" });
  const part = join(directory, files.find((name) => /parts\/.*\/\d{16}$/.test(name))!);
  renameSync(part, `${directory}.part`);
  await expectWait(cluster, restoring, /is missing.*kvorumutl backup restore .* --timeline/);
  renameSync(`${directory}.part`, part);
  writeFileSync(`${directory}.file`, "");
  const broken = { flags: { "backup-url": `file://${directory}.file` } };
  await expectWait(cluster, broken, /may hold a cluster, but can't be used/);
  const { kvs } = await (await cluster.start(0, restoring)).client.kv.get("key");
  expect(String(kvs[0]!.value)).toBe("new");
});

test("a member that has no disk at all keeps its keys in its backup", async () => {
  const flags = { ...newBackup().flags, "restore-from-backup": true };
  for (const count of [0, 1, 2]) {
    await using member = await startEmbedded({ backend: "memory", flags });
    expect((await member.client.kv.get("key", { prefix: true })).count).toBe(count);
    await member.client.kv.put(`key${count}`, "value");
  }
});

test("a program without a log is warned of a long wait", async () => {
  const { waitReminderMs } = serverLimits;
  Object.assign(serverLimits, { waitReminderMs: 0 });
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => void Object.assign(serverLimits, { waitReminderMs }));
  onTestFinished(() => warn.mockRestore());
  const cluster = await EmbeddedCluster.reserve(1);
  const flags = { ...newBackup().flags, ...RESTORING };
  void cluster.start(0, { flags, onLogLine: undefined as never });
  await expect.poll(() => warn.mock.calls.join()).toMatch(/waiting to join.*is "existing"/);
});

test("a static cluster of several members refuses the flag", async () => {
  const cluster = await EmbeddedCluster.reserve(2);
  const restoring = { "restore-from-backup": true, "initial-cluster": cluster.initialCluster() };
  const start = cluster.start(0, { flags: { ...newBackup().flags, ...restoring } });
  await expect(start).rejects.toThrow("Give all members --join");
});

test.for(["moved", "copied"])("a waiting member starts on data that are %s in", async (how) => {
  const cluster = await EmbeddedCluster.reserve(2);
  const [dataDir, away] = [cluster.dataDir(0), cluster.dataDir(9)];
  const before = await cluster.start(0, { backend: "sqlite", dataDir: away });
  await before.client.kv.put("key", "value");
  await before.stop();
  const waiting = cluster.start(0, { join: cluster.urls });
  await expect.poll(() => cluster.logs[0]).toContain("waiting to join or found a cluster");
  if (how === "moved") {
    rmSync(dataDir, { recursive: true });
    renameSync(away, dataDir);
  } else cpSync(away, dataDir, { recursive: true, filter: (path) => !path.endsWith("snap/db") });
  const status = await fetch(`${cluster.urls[0]}/members/join`).then((it) => it.status);
  expect(status).toBe(503);
  expect((await (await waiting).client.kv.get("key")).count).toBe(1);
});
