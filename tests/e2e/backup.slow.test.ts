import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { etcdserverpb } from "@kvorum/api";
import { Archive, openTarget } from "@kvorum/backup";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { entriesOf } from "../../packages/backup/src/format/entries.ts";
import { backupLimits } from "../../packages/backup/src/limits.ts";
import { run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { startEmbedded } from "../../packages/server/src/embed.ts";
import { backupJson, backupMetrics, backupVerb, enableAuth, ROOT } from "../support/backup.ts";
import { DEADLINE_MS } from "../support/deadline.ts";
import { launchKvorum, startKvorum } from "../support/processes.ts";
import { auth, kv, maintenance, put, Rpc } from "../support/rpc.ts";

/** One member with --backup-url, and the verbs of `kvorumutl backup` as an operator meets them. */

useSmallSegments();

// On a busy machine, the last upload of a member that stops can take longer than it may by default.
beforeAll(() => {
  const { stopTimeoutMs, stopStallMs } = backupLimits;
  Object.assign(backupLimits, { stopTimeoutMs: DEADLINE_MS, stopStallMs: DEADLINE_MS });
  return () => void Object.assign(backupLimits, { stopTimeoutMs, stopStallMs });
});

/** A member in this process, whose stop therefore waits for its last upload. */
async function startPatient(url: string) {
  const dataDir = join(scratchDirectory("backed-up"), "data");
  const server = await startEmbedded({ dataDir, flags: { "backup-url": url, "bcrypt-cost": 4 } });
  return { dataDir, endpoint: server.endpoints[0]!, stop: server.stop };
}

const utl = (...words: string[]) => run(kvorumutl, words);

test.each([
  [["--backup-url", "/var/backups"], "use file:///var/backups"],
  [["--backup-url", "s3://id:hunter2@bucket"], "must not hold credentials"],
  [["--backup-url", "file:///x", "--backup-key-file", "/no/key"], "/no/key can't be read"],
  [["--backup-url", "file:///x", "--backup-retention", "1s"], "such as 7d or 36h"],
  [["--backup-key-file", "key"], "--backup-key-file needs --backup-url"],
  [["--backup-url", "file:///x", "--backup-key-file="], "--backup-key-file is empty"],
])("a start with %j fails", async (args, message) => {
  const node = await launchKvorum("lmdb", { args: [...args, "--log-level", "info"] });
  expect(await node.exited).toBe(1);
  await expect.poll(node.log).toContain(message);
  expect(node.log()).not.toContain("hunter2");
});

test("after a restart, a missing volume fails the backup, and another URL doesn't", async () => {
  const scratch = scratchDirectory("unmounted");
  const [dataDir, mount, other] = ["data", "mount", "other"].map((name) => join(scratch, name));
  const start = async (directory = mount!) => {
    const args = ["--backup-url", `file://${directory}`];
    const node = await startKvorum("lmdb", { args, dataDir: dataDir! });
    onTestFinished(async () => void (await node.stop()));
    return { node, metrics: () => backupMetrics(node.endpoint) };
  };
  const first = await start();
  await expect.poll(first.metrics).toMatchObject({ revision: 1 });
  await first.node.stop();
  renameSync(mount!, `${mount}.volume`);
  const { node, metrics } = await start();
  const fetchMetrics = async () => (await fetch(`http://${node.endpoint}/metrics`)).text();
  await expect.poll(fetchMetrics).toMatch(/last_error_info.*is gone.*mount its volume/);
  mkdirSync(mount!);
  await expect.poll(fetchMetrics).toMatch(/last_error_info.*without an archive.*mount its volume/);
  expect(readdirSync(mount!)).toEqual([]);
  renameSync(`${mount}.volume`, mount!);
  await expect.poll(metrics).toMatchObject({ revision: 1, gaps_total: 0 });
  await node.stop();
  await expect.poll((await start(other)).metrics).toMatchObject({ revision: 1 });
});

test("a program that stops right after its write has that write in its backup", async () => {
  const scratch = scratchDirectory("short-lived");
  const url = `file://${join(scratch, "archive")}`;
  const options = { dataDir: join(scratch, "data"), flags: { "backup-url": url } };
  for (const turn of ["first", "second"]) {
    const member = await startEmbedded(options);
    const { header } = await member.client.kv.put("turn", turn).finally(() => member.stop());
    const restored = await backupJson("restore", url, "--output", join(scratch, `${turn}.db`));
    expect(restored).toMatchObject({ revision: header!.revision });
  }
});

describe("a member's archive", () => {
  const scratch = scratchDirectory("backup");
  const directory = join(scratch, "archive");
  const url = `file://${directory}`;
  const output = ["--output", join(scratch, "snapshot.db")];
  const files = () => readdirSync(directory, { recursive: true, encoding: "utf8" }).sort();
  let token: string;
  let timeOfSecond: string;

  beforeAll(async () => {
    const node = await startPatient(url);
    const rpc = new Rpc(node.endpoint);
    const archived = (revision: number) =>
      vi.waitUntil(async () => (await backupMetrics(node.endpoint)).revision === revision, 60_000);
    await archived(1);
    await enableAuth(rpc);
    ({ token } = await rpc.call(auth.authenticate, ROOT));
    const write = () => rpc.call(kv.put, put({ key: Buffer.from("key") }), 60_000, token);
    await write();
    await archived(2);
    timeOfSecond = new Date().toISOString();
    await new Promise((resolve) => setTimeout(resolve, 5));
    await write();
    await archived(3);
    await write();
    rpc.close();
    await node.stop();
  });

  test("has the last write before a stop, and is restored to a time", async () => {
    expect(await backupJson("restore", url, ...output)).toMatchObject({ revision: 4 });
    const { stdout, stderr } = await backupVerb(
      "restore",
      url,
      ...output,
      "--to-time",
      timeOfSecond,
    );
    expect(stdout).toMatch(
      /^Restored revision 2, as of 2\S+Z, from timeline \S+ to \S+snapshot.db\n$/,
    );
    expect(stderr).toContain("replaying the log");
    expect(readdirSync(scratch).sort()).toEqual(["archive", "snapshot.db"]);
  });

  test("is restored to a time from a copy, whose files have other times", async () => {
    const copy = scratchDirectory("backup");
    cpSync(directory, copy, { recursive: true });
    const later = new Date(Date.parse(timeOfSecond) + 3_600_000);
    for (const name of files()) utimesSync(join(copy, name), later, later);
    const args = ["--output", join(scratchDirectory("backup"), "db"), "--to-time", timeOfSecond];
    expect(await backupJson("restore", `file://${copy}`, ...args)).toMatchObject({ revision: 2 });
  });

  test("is private, and holds no token", async () => {
    const paths = [...files().map((name) => join(directory, name)), output[1]!];
    expect(paths.filter((path) => statSync(path).mode & 0o077)).toEqual([]);
    const archive = new Archive({
      target: await openTarget(url),
      key: undefined,
      clock: nodeClock,
    });
    const replayed: string[] = [];
    for await (const listed of archive.segments(files().find((name) => name.startsWith("2"))!, 0)) {
      const entries = await entriesOf(await archive.readSegment(listed));
      replayed.push(...entries.map((entry) => entry.toString("latin1")));
    }
    // Field 1012 is a login.
    expect(replayed.join()).toContain("\xa2\x3f\x06\n\x04root");
    expect(replayed.join()).not.toContain(token.split(".")[0]);
  });

  test.each([
    [["--to-revision", "5"], "revision 5 is beyond the backup; the last restorable revision"],
    [["--to-revision", ""], '--to-revision "" is not a whole number'],
    [["--to-time", "24h"], "is before the backup, which begins at revision 1"],
    [["--bump-revision", "9"], "--bump-revision needs --data-dir"],
    [["--data-dir", scratch], "not empty"],
  ])("refuses %j", async (args, message) => {
    const { code, err } = await utl(
      "backup",
      "restore",
      url,
      "--output",
      `${scratch}/no.db`,
      ...args,
    );
    expect([code === 0, err]).toEqual([false, expect.stringContaining(message)]);
    expect(readdirSync(scratch)).not.toContain("no.db");
  });

  test("names a missing segment, with the last restorable revision", async () => {
    const name = files()
      .filter((each) => /log(\/\d+){3}$/.test(each))
      .at(-2)!;
    const bytes = readFileSync(join(directory, name));
    rmSync(join(directory, name));
    for (const verb of [
      ["verify", url],
      ["restore", url, ...output],
    ]) {
      const { code, out, err } = await utl("backup", ...verb);
      expect([code, out + err]).toEqual([1, expect.stringContaining(`${name} is missing`)]);
      expect(err).toMatch(/last restorable revision (before that )?is 2/);
    }
    writeFileSync(join(directory, name), bytes, { mode: 0o600 });
  });

  test("is left alone by the restored member, which begins a timeline", async () => {
    const [dataDir, before] = [join(scratchDirectory("restored"), "data"), files()];
    const bump = ["--bump-revision", "100", "--mark-compacted"];
    const { timeline, ...result } = await backupJson(
      "restore",
      url,
      "--data-dir",
      dataDir,
      ...bump,
    );
    expect(result).toMatchObject({ revision: 4, bumpedRevision: 104 });
    const node = await startKvorum("lmdb", { dataDir, args: ["--backup-url", url] });
    await expect.poll(async () => (await backupMetrics(node.endpoint)).revision).toBe(104);
    await node.stop();
    expect(files().filter((name) => before.includes(name) || name.includes(timeline))).toEqual(
      before,
    );
    const { stderr } = await backupVerb("restore", url, ...output);
    expect(stderr).toMatch(/several timelines.*ends at revision 4,.*ends at revision 104,/s);
    // The exit code depends on whether the member has run long enough to claim the archive.
    const { code, stdout } = await backupVerb("verify", url, "-w", "json");
    const restoreAtStart = { goesAhead: code === 0 };
    expect(JSON.parse(stdout)).toMatchObject({ problems: [], ranges: [{}, {}], restoreAtStart });
  });
});

test("both restores name the alarms that come back, and their advice works", async () => {
  const scratch = scratchDirectory("backup");
  const [snapshot, dataDir] = [join(scratch, "snapshot.db"), join(scratch, "data")];
  const url = `file://${join(scratch, "archive")}`;
  const node = await startPatient(url);
  await vi.waitUntil(async () => (await backupMetrics(node.endpoint)).revision === 1, 60_000);
  const rpc = new Rpc(node.endpoint);
  const action = etcdserverpb.AlarmRequest_AlarmAction.ACTIVATE;
  for (const alarm of [etcdserverpb.AlarmType.NOSPACE, etcdserverpb.AlarmType.CORRUPT]) {
    await rpc.call(maintenance.alarm, { action, alarm, memberID: 0xabcn });
  }
  rpc.close();
  await node.stop();
  expect(readdirSync(join(node.dataDir, "member"))).toContain("backup-state");

  const named = /NOSPACE of member abc: .*alarm disarm.*\n.*CORRUPT of member abc: .*alarm disarm/;
  expect((await utl("backup", "restore", url, "--output", snapshot)).err).toMatch(named);
  expect((await utl("snapshot", "restore", snapshot, "--data-dir", dataDir)).err).toMatch(named);

  const restored = await startKvorum("lmdb", { dataDir });
  const client = new Client({ endpoints: [restored.endpoint] });
  try {
    await expect(client.kv.put("key", "value")).rejects.toThrow("corrupt");
    await client.maintenance.alarmDisarm();
    await client.kv.put("key", "value");
  } finally {
    client.close();
    await restored.stop();
  }
});
