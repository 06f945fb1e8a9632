import { spawnSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { startEmbedded } from "@kvorum/server";
import { expect } from "vitest";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { backupMetrics } from "../support/backup.ts";
import { copyDirectory } from "../support/copy-directory.ts";
import { diskEngines } from "../support/engines.ts";
import { utl } from "../support/etcd-adoption.ts";
import { onceEach } from "../support/once-each.ts";
import { testUnless } from "../support/skip.ts";
import { takenInTurn } from "../support/turns.ts";

/** Root runs kvorumutl on the directory of a member that has its own user. */

useSmallSegments();

const pathOf = (path: string) => fileURLToPath(new URL(path, import.meta.url));
const KVORUMUTL = pathOf("../../packages/ctl/bin/kvorumutl.js");
const GATED = pathOf("../support/gated-engine.mjs");
const USER = { uid: 4321, gid: 4322 };

function skipReason(): string | undefined {
  if (process.getuid?.() !== 0) return "only root can act for another user";
  const isReadable = spawnSync("test", ["-r", KVORUMUTL], USER).status === 0;
  return isReadable ? undefined : "another user can't read this checkout";
}
const test = testUnless(skipReason());
const hasSetpriv = spawnSync("setpriv", ["-d"]).status === 0;
const testWithSetpriv = testUnless(skipReason() ?? (hasSetpriv ? undefined : "needs setpriv"));

/** @param mode the parent directory's mode: 0o700 keeps the user out */
function userDirectory(mode = 0o755) {
  const above = scratchDirectory("root-commands");
  fs.chmodSync(above, mode);
  const home = join(above, "home");
  fs.mkdirSync(home);
  fs.chownSync(home, USER.uid, USER.gid);
  const [dataDir, walDir] = [join(home, "data"), join(home, "wal")];
  return { home, dataDir, walDir, flags: ["--data-dir", dataDir, "--wal-dir", walDir] };
}

const original = onceEach(async (backend: string) => {
  const { home, dataDir, walDir } = userDirectory();
  const server = await startEmbedded({ dataDir, backend, flags: { "wal-dir": walDir } });
  await server[Symbol.asyncDispose]();
  return home;
});

async function stoppedMember(backend: string, mode = 0o755) {
  const member = userDirectory(mode);
  const { home } = member;
  copyDirectory(await original(backend), home);
  for (const path of [home, ...below(home)]) fs.lchownSync(path, USER.uid, USER.gid);
  return member;
}

const below = (directory: string) =>
  fs.readdirSync(directory, { recursive: true, encoding: "utf8" }).map((n) => join(directory, n));

const notTheUsers = (directory: string) =>
  below(directory).filter((path) => {
    const { uid, gid } = fs.lstatSync(path);
    return uid !== USER.uid || gid !== USER.gid;
  });

const stderrOf = (...args: string[]) => spawnSync(KVORUMUTL, args, { encoding: "utf8" }).stderr;

/** Signals a conversion that waits in the middle of its work. */
async function interrupt(signal: NodeJS.Signals): Promise<string[]> {
  const { home, child, proceed } = await waitingConversion();
  child.kill(signal);
  await proceed();
  return notTheUsers(home);
}

async function waitingConversion() {
  const { home, dataDir, flags } = await stoppedMember("leveldb");
  const gate = join(dataDir, "gate");
  fs.writeFileSync(gate, "");
  const child = spawnProgram(KVORUMUTL, ["convert", ...flags, "--backend", GATED]);
  const isBuilding = () => below(dataDir).some((path) => /db-\w+\/./.test(path));
  await expect.poll(isBuilding).toBe(true);
  const ended = once(child, "exit");
  const proceed = () => {
    fs.rmSync(gate);
    return ended;
  };
  return { home, dataDir, child, proceed };
}

test.each(takenInTurn(diskEngines()))(
  "every command leaves the files of %s to their owner",
  async (engine) => {
    const { home, dataDir, flags } = await stoppedMember(engine);
    const convert = ["convert", ...flags, "--backend"];
    const saved = join(scratchDirectory("saved"), "snapshot.db");
    const expectKept = async (...args: string[]) => {
      await utl(...args);
      expect(notTheUsers(home), args.join(" ")).toEqual([]);
    };
    await expectKept(...convert, "leveldb", "--dry-run");
    await expectKept("defrag", "--data-dir", dataDir);
    await expectKept("accept", ...flags);
    await expectKept("snapshot", "save", saved, ...flags);
    expect(fs.statSync(saved)).toMatchObject({ uid: 0, gid: process.getgid!() });
    await expectKept(...convert, "leveldb");
    await expect(utl(...convert, "lmdb", "--quota-backend-bytes=1000")).rejects.toThrow("quota");
    expect(notTheUsers(home), "after a refusal").toEqual([]);
    await expectKept(...convert, engine);
    await expectKept(...convert, "etcd");
  },
  300_000,
);

test("root's own files stay root's, also behind links", async () => {
  const { home, dataDir, flags } = await stoppedMember("leveldb");
  const outside = scratchDirectory("outside");
  const inMember = (name: string) => join(dataDir, "member", name);
  for (const name of ["a", "b"]) fs.writeFileSync(join(outside, name), "");
  fs.writeFileSync(inMember("notes"), "");
  fs.linkSync(join(outside, "a"), inMember("hard"));
  fs.symlinkSync(join(outside, "b"), inMember("soft"));
  fs.symlinkSync(outside, inMember("folder"));
  const before = notTheUsers(home).sort();
  expect(stderrOf("convert", ...flags, "--backend", "lmdb")).not.toMatch(/chown|Error/);
  expect(notTheUsers(home).sort()).toEqual(before);
  expect([outside, ...below(outside)].map((path) => fs.statSync(path).uid)).toEqual([0, 0, 0]);
}, 120_000);

test.each(["SIGINT", "SIGHUP", "SIGQUIT", "SIGKILL"] as const)(
  "%s leaves the files to their owner",
  async (signal) => expect(await interrupt(signal)).toEqual([]),
  120_000,
);

/** A directory with one file, both root's. */
function rootsFiles() {
  const directory = scratchDirectory("outside");
  const file = join(directory, "file");
  fs.writeFileSync(file, "root's", { mode: 0o600 });
  const expectUntouched = () => {
    expect(below(directory)).toEqual([file]);
    expect([fs.readFileSync(file, "utf8"), fs.statSync(file).uid]).toEqual(["root's", 0]);
  };
  return { directory, file, expectUntouched };
}

test("a link that appears while the command runs is not written through", async () => {
  const { dataDir, proceed } = await waitingConversion();
  const { file, expectUntouched } = rootsFiles();
  fs.symlinkSync(file, join(dataDir, "member/engine.json.tmp"));
  await proceed();
  expectUntouched();
}, 120_000);

test("a link among the member's files is not written through", async () => {
  const { dataDir, flags } = await stoppedMember("leveldb");
  const { file, expectUntouched } = rootsFiles();
  const link = join(dataDir, "member/db/LOCK");
  fs.rmSync(link);
  fs.symlinkSync(file, link);
  expect(stderrOf("convert", ...flags, "--backend", "lmdb")).toMatch(/permission denied/i);
  expectUntouched();
}, 120_000);

test("a member of root's is refused if a user has put a link among its files", async () => {
  const { dataDir, walDir, flags } = await stoppedMember("lmdb");
  for (const path of below(dataDir)) fs.lchownSync(path, 0, 0);
  const { file, expectUntouched } = rootsFiles();
  const link = join(walDir, "0.tmp");
  fs.symlinkSync(file, link);
  expect(stderrOf("convert", ...flags, "--backend", "leveldb")).toContain(`${link} is a link`);
  expectUntouched();
}, 120_000);

testWithSetpriv(
  "a root that may not change its ids is told to use sudo",
  async () => {
    const { home, dataDir } = await stoppedMember("lmdb");
    const args = ["--bounding-set=-setuid", KVORUMUTL, "defrag", "--data-dir", dataDir];
    const { status, stderr } = spawnSync("setpriv", args, { encoding: "utf8" });
    expect([status, stderr]).toEqual([1, expect.stringContaining("sudo -u '#4321' kvorumutl")]);
    expect(notTheUsers(home)).toEqual([]);
  },
  120_000,
);

test("a directory that its owner can't reach is refused, with the mount that helps", async () => {
  const { home, dataDir, flags } = await stoppedMember("lmdb", 0o700);
  const before = below(home);
  expect(stderrOf("convert", ...flags, "--backend", "leveldb")).toContain(
    `user 4321, who can't read ${dataDir}. Run mount --bind ${dataDir} /mnt`,
  );
  expect(below(home)).toEqual(before);
}, 120_000);

test("no command is led to root's directory by a link in the path", async () => {
  const { home, flags } = await stoppedMember("lmdb");
  const saved = join(scratchDirectory("saved"), "snapshot.db");
  await utl("snapshot", "save", saved, ...flags);
  const { directory, expectUntouched } = rootsFiles();
  const link = join(home, "link");
  fs.symlinkSync(directory, link);
  const archive = `file://${scratchDirectory("archive")}`;
  for (const command of [
    ["snapshot", "save", join(link, "file"), ...flags],
    ["snapshot", "restore", saved, "--data-dir", join(link, "data")],
    ["snapshot", "restore", saved, "--data-dir", join(home, "new"), "--wal-dir", join(link, "wal")],
    ["repair", ...flags, "--snapshot", join(link, "file")],
    ["backup", "restore", archive, "--output", join(link, "file")],
    ["backup", "verify", archive, "--work-dir", link],
  ]) {
    expect(stderrOf(...command), command.join(" ")).toContain(`${link} is a link to ${directory}`);
  }
  expectUntouched();
}, 120_000);

test("engine.json can't name a file for root to run", async () => {
  const { home, dataDir } = await stoppedMember("lmdb");
  const module = join(home, "engine.mjs");
  fs.writeFileSync(module, 'console.error("it ran");');
  const content = JSON.stringify({ engine: module, version: 1 });
  fs.writeFileSync(join(dataDir, "member/engine.json"), content);
  expect(stderrOf("defrag", "--data-dir", dataDir)).toMatch(/^(?!.*it ran).*give --backend/s);
}, 120_000);

test("the working directory may be private, but an engine in it is refused", async () => {
  const { home, flags } = await stoppedMember("lmdb");
  const cwd = scratchDirectory("engines");
  const module = join(cwd, "node_modules", "private", "index.mjs");
  fs.mkdirSync(dirname(module), { recursive: true });
  fs.writeFileSync(module, `export * from ${JSON.stringify(GATED)};`);
  const convert = (backend: string) =>
    spawnSync(KVORUMUTL, ["convert", ...flags, "--backend", backend], { cwd, encoding: "utf8" });
  for (const backend of [module, "private/index.mjs"]) {
    expect(convert(backend).stderr).toContain(`can't read ${module}. Install it`);
  }
  expect(convert("leveldb").stdout).toMatch(/^Converted/);
  expect(notTheUsers(home)).toEqual([]);
}, 120_000);

/** Runs the shell command with which a refusal ends. */
function runRemedy(refusal: string): void {
  const [, command = "false"] = /\. Run (.*?)(, and .*)?$/m.exec(refusal) ?? [];
  expect(spawnSync("sh", ["-c", command]).status, refusal).toBe(0);
}

test("root's files in a user's member are refused, until the printed chown has run", async () => {
  const { home, walDir, flags } = await stoppedMember("lmdb");
  for (const path of below(walDir)) fs.chownSync(path, 0, 0);
  const convert = ["convert", ...flags, "--backend", "leveldb"];
  runRemedy(stderrOf(...convert));
  await utl(...convert);
  expect(notTheUsers(home)).toEqual([]);
}, 120_000);

test("a restore belongs to the owner of its directory, or of the one above", async () => {
  const saved = join(userDirectory().home, "snapshot.db");
  await utl("snapshot", "save", saved, ...(await stoppedMember("lmdb")).flags);
  const restore = (...flags: string[]) => stderrOf("snapshot", "restore", saved, ...flags);
  const isRestored = /^(?!.*chown).*restored snapshot/s;

  const unknown = join(scratchDirectory("restored"), "new");
  expect(restore("--data-dir", join(unknown, "data"))).toContain(`chown -R USER: ${unknown}\n`);

  // Only root can read the snapshot so far.
  const { home, flags } = userDirectory();
  runRemedy(restore(...flags));
  expect(restore(...flags)).toMatch(isRestored);
  expect(notTheUsers(home)).toEqual([]);

  // The WAL's directory would be created in one of root's.
  const other = userDirectory();
  const split = ["--data-dir", other.dataDir, "--wal-dir", join(dirname(other.home), "wal")];
  runRemedy(restore(...split));
  expect(restore(...split)).toMatch(isRestored);
  expect(notTheUsers(dirname(other.home))).toEqual([]);
}, 120_000);

test("so does the restore of a backup, also in a directory below one of root's", async () => {
  const archive = userDirectory().home;
  const url = `file://${archive}`;
  const dataDir = scratchDirectory("member");
  await using server = await startEmbedded({ dataDir, flags: { "backup-url": url } });
  const archived = async () => (await backupMetrics(server.endpoints[0]!)).revision;
  await expect.poll(archived).toBeGreaterThan(0);
  await server.stop();
  for (const path of below(archive)) fs.chownSync(path, USER.uid, USER.gid);
  const { home } = userDirectory();
  await utl("backup", "restore", url, "--data-dir", home);
  expect(below(home)).toContain(join(home, "member", "engine.json"));
  expect(notTheUsers(dirname(home))).toEqual([]);
}, 120_000);
