import { execFile } from "node:child_process";
import { mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { reservePort, scratchDirectory } from "@kvorum/base/testing";
import type { EmbeddedServer } from "@kvorum/server";
import { beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { backupLimits } from "../../packages/backup/src/limits.ts";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { backupJson, backupMetrics, backupVerb } from "../support/backup.ts";
import { DEADLINE_MS } from "../support/deadline.ts";
import { EmbeddedCluster } from "../support/embedded-cluster.ts";

/**
 * What an operator sees of an archive's owner, with real members and the real commands.
 * tests/sim/cluster-owner.slow.test.ts has the timing and the faults.
 */

useSmallSegments();

const KVORUMCTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumctl.js", import.meta.url));
const ROOT = { username: "root", password: "secret" };

// The target's speed decides nothing here.
beforeAll(() => {
  const before = { ...backupLimits };
  Object.assign(backupLimits, { stopTimeoutMs: DEADLINE_MS, stopStallMs: DEADLINE_MS });
  return () => void Object.assign(backupLimits, before);
});

function newBackup(more: object = {}) {
  const directory = join(scratchDirectory("backup"), "archive");
  mkdirSync(directory);
  const url = `file://${directory}`;
  return { directory, url, flags: { "backup-url": url, "bcrypt-cost": 4, ...more } };
}

const endpointOf = ({ endpoints }: EmbeddedServer) => endpoints[0]!;

function kvorumctl(member: EmbeddedServer, ...args: string[]) {
  const flags = ["--endpoints", endpointOf(member), "--user", "root:secret"];
  return new Promise<{ code: number; output: string }>((resolve) => {
    execFile(KVORUMCTL, [...flags, "--command-timeout=60s", ...args], (error, stdout, stderr) =>
      resolve({ code: Number(error?.code ?? 0), output: stdout + stderr }),
    );
  });
}

test("a restore is announced, fences the former cluster, and can be undone by a claim", async () => {
  const cluster = await EmbeddedCluster.reserve(2);
  const { url, flags } = newBackup({ "restore-from-backup": true, "enable-v2": true });
  const start = async (i: number) =>
    cluster.start(i, { flags, listenClientUrl: `http://127.0.0.1:${await reservePort()}` });
  const former = await start(0);
  await former.client.kv.put("key", "old");
  await former.client.auth.userAdd(ROOT.username, ROOT.password);
  await former.client.auth.userGrantRole("root", "root");
  await former.client.auth.enable();
  await former.stop();

  const restored = await start(1);
  const { header } = await restored.createClient({ auth: ROOT }).kv.put("key", "new");
  expect(cluster.logs[1]).toMatch(/was restored from its backup.*revision 2 as of 2/);
  expect(await backupMetrics(endpointOf(restored))).toMatchObject({
    owner: 1,
    restored_revision: 2,
  });
  expect(await kvorumctl(restored, "check", "cluster")).toEqual({
    code: 0,
    output: expect.stringMatching(/Warning: this cluster began from its backup: revision 2 /),
  });

  const late = await start(0);
  const remedies =
    /a restore has replaced this cluster.*empty their data directories.*backup claim/;
  const older = late.createClient({ auth: ROOT });
  await expect(older.kv.put("key", "lost")).rejects.toThrow(remedies);
  for (const path of ["health", "readyz", "v2/keys/key"])
    expect((await fetch(`http://${endpointOf(late)}/${path}`)).status, path).toBe(503);
  expect(cluster.logs[0]).not.toContain("/health");
  await restored.stop();
  expect((await backupVerb("list", url)).stdout).toMatch(
    /released the archive.*\n.*revision 2 as of/,
  );
  expect(await backupJson("verify", url)).toMatchObject({
    ranges: [{ lastRevision: header.revision }],
    restoreAtStart: { goesAhead: true, revision: header.revision },
  });
  const output = join(scratchDirectory("restored"), "db");
  const skipped = await backupVerb("restore", url, "--output", output, "--to-revision", "3");
  expect(skipped.stderr).toContain("revision 3 never existed");

  expect(await kvorumctl(late, "backup", "claim")).toEqual({
    code: 0,
    output: expect.stringMatching(
      /owns the backup at file:.*\nThe former owner is cluster .*m1 at/,
    ),
  });
  expect(String((await older.kv.get("key")).kvs[0]!.value)).toBe("old");
  await late.stop();
  expect(await backupJson("verify", url)).toMatchObject({
    restoreAtStart: { goesAhead: true, revision: 2 },
  });
  expect(cluster.faults).toEqual([]);
});

test("a restored member has no alarm, and repairs itself from the former cluster's base", async () => {
  const cluster = await EmbeddedCluster.reserve(1);
  const { url, flags } = newBackup({ "restore-from-backup": true });
  const full = await cluster.start(0, { flags: { ...flags, "quota-backend-bytes": 1_000_000 } });
  await full.client.kv.put("first", "value");
  await expect(full.client.kv.put("large", Buffer.alloc(1_200_000))).rejects.toThrow("space");
  await full.stop();
  cluster.wipe(0);
  const restored = await cluster.start(0, { flags });
  await restored.client.kv.put("second", "value");
  await restored.stop();
  expect(await backupJson("list", url)).toMatchObject({ windows: [{ bases: 1 }] });

  const member = join(cluster.dataDir(0), "member");
  for (const name of readdirSync(member).filter((each) => /^db-\w+$/.test(each)))
    rmSync(join(member, name), { recursive: true });
  const { client } = await cluster.start(0, { flags });
  expect(cluster.logs[0]).toMatch(/repaired.*the backup at/);
  expect((await client.kv.get("", { prefix: true })).count).toBe(2);
  expect((await client.cluster.memberList()).members).toHaveLength(1);
});

test("the stop of a member that keeps its data in the backup fails if that lacks a write", async () => {
  const cluster = await EmbeddedCluster.reserve(1);
  const { directory, url, flags } = newBackup({ "restore-from-backup": true });
  const member = await cluster.start(0, { flags });
  await expect.poll(() => cluster.logs[0]).toContain("began a backup timeline");
  renameSync(directory, `${directory}.away`);
  await member.client.kv.put("key", "value");
  Object.assign(backupLimits, { stopStallMs: 1 });
  const stopping = member
    .stop()
    .finally(() => Object.assign(backupLimits, { stopStallMs: DEADLINE_MS }));
  await expect(stopping).rejects.toThrow("may lack this member's last entries: revisions 2 to 2");
  // `await using` must leave the program's own error as it is.
  const warning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warning.mockRestore());
  await (member as typeof member & AsyncDisposable)[Symbol.asyncDispose]();
  expect(warning.mock.calls.join()).toMatch(/stop failed.*revisions 2 to 2/);
  cluster.forget();
  renameSync(`${directory}.away`, directory);
  expect(await backupJson("list", url)).toMatchObject({ owner: { isReleased: false } });
  await (await cluster.start(0, { flags })).stop();
  expect(await backupJson("list", url)).toMatchObject({
    windows: [{ lastRevision: 2 }],
    owner: { isReleased: true },
  });
});

test("with --initial-cluster, only a member of the owner starts empty beside the archive", async () => {
  const cluster = await EmbeddedCluster.reserve(3);
  const { flags } = newBackup({ "initial-cluster": cluster.initialCluster() });
  const members = await Promise.all([0, 1].map((i) => cluster.start(i, { flags })));
  await expect.poll(() => cluster.logs.join()).toContain("began a backup timeline");
  members.push(await cluster.start(2, { flags }));
  for (const [i, member] of members.entries()) {
    await member.stop();
    cluster.wipe(i);
    cluster.logs[i] = "";
  }
  void cluster.start(0, { flags });
  await expect.poll(() => cluster.logs[0]).toMatch(/holds the backup of a cluster.*need --join/);
  // This one's share is not mounted.
  void cluster.start(1, { flags: { ...flags, "backup-url": newBackup().url } });
  await expect.poll(() => cluster.logs[1]).toContain(`${cluster.urls[0]} sees the backup`);
});
