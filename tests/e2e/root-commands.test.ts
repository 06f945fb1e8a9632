import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { startEmbedded } from "@kvorum/server";
import { describe, expect } from "vitest";
import { owned } from "../support/children.js";
import { diskEngines } from "../support/engines.js";
import { utl } from "../support/etcd-adoption.js";
import { scratchDirectory } from "../support/processes.js";
import { sampleOf } from "../support/sample.js";
import { testUnless } from "../support/skip.js";

/** Root runs kvorumutl on the directory of a member that has its own user. */

const pathOf = (path: string) => fileURLToPath(new URL(path, import.meta.url));
const KVORUMUTL = pathOf("../../packages/ctl/bin/kvorumutl.js");
const GATED = pathOf("../support/gated-engine.mjs");
const USER = { uid: 4321, gid: 4322 };

const notRoot = process.getuid?.() === 0 ? undefined : "only root can act for another user";
const test = testUnless(notRoot);
const isReadable = !notRoot && spawnSync("test", ["-r", KVORUMUTL], USER).status === 0;
const testAsOwner = testUnless(isReadable ? undefined : "another user can't read this checkout");

/** Containers often lack the capability that lets a command pass root's directories as the user. */
const hasReadSearch = !notRoot && /dac_read_search/.test(`${spawnSync("setpriv", ["-d"]).stdout}`);
const testAsReader = testUnless(
  hasReadSearch ? undefined : "needs setpriv and CAP_DAC_READ_SEARCH",
);

/** @param mode the parent directory's mode: 0o700 keeps the user out, as systemd does */
function userDirectory(mode: number) {
  const above = scratchDirectory("root-commands");
  fs.chmodSync(above, mode);
  const home = join(above, "home");
  fs.mkdirSync(home);
  fs.chownSync(home, USER.uid, USER.gid);
  const [dataDir, walDir] = [join(home, "data"), join(home, "wal")];
  return { home, dataDir, walDir, flags: ["--data-dir", dataDir, "--wal-dir", walDir] };
}

async function stoppedMember(backend: string, mode: number) {
  const member = userDirectory(mode);
  const { dataDir, walDir, home } = member;
  const server = await startEmbedded({ dataDir, backend, flags: { "wal-dir": walDir } });
  await server[Symbol.asyncDispose]();
  for (const path of below(home)) fs.lchownSync(path, USER.uid, USER.gid);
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
async function interrupt(mode: number, signal: NodeJS.Signals): Promise<string[]> {
  const { home, child, proceed } = await waitingConversion(mode);
  child.kill(signal);
  await proceed();
  return notTheUsers(home);
}

async function waitingConversion(mode: number) {
  const { home, dataDir, flags } = await stoppedMember("leveldb", mode);
  const gate = join(dataDir, "gate");
  fs.writeFileSync(gate, "");
  const child = owned(spawn(KVORUMUTL, ["convert", ...flags, "--backend", GATED]));
  const isBuilding = () => below(dataDir).some((path) => /db-\w+\/./.test(path));
  await expect.poll(isBuilding).toBe(true);
  const ended = once(child, "exit");
  const proceed = () => {
    fs.rmSync(gate);
    return ended;
  };
  return { home, dataDir, child, proceed };
}

describe.each([
  ["that its user can reach", 0o755],
  ["below one that only root can enter", 0o700],
])("in a directory %s", (_, mode) => {
  test.each(sampleOf(diskEngines()))(
    "every command leaves the files of %s to their owner",
    async (engine) => {
      const { home, dataDir, flags } = await stoppedMember(engine, mode);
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

  testAsReader(
    "root's own files stay root's, also behind links",
    async () => {
      const { home, dataDir, flags } = await stoppedMember("leveldb", mode);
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
    },
    120_000,
  );

  test.each(sampleOf(["SIGINT", "SIGHUP", "SIGQUIT"] as const))(
    "%s leaves the files to their owner",
    async (signal) => expect(await interrupt(mode, signal)).toEqual([]),
    120_000,
  );
});

testAsOwner(
  "so does SIGKILL, where the command runs as the owner",
  async () => {
    expect(await interrupt(0o755, "SIGKILL")).toEqual([]);
  },
  120_000,
);

testAsReader(
  "so does SIGKILL below a directory that only root can enter",
  async () => {
    expect(await interrupt(0o700, "SIGKILL")).toEqual([]);
  },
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

testAsReader(
  "a link that appears while the command runs is not written through",
  async () => {
    const { dataDir, proceed } = await waitingConversion(0o700);
    const { file, expectUntouched } = rootsFiles();
    fs.symlinkSync(file, join(dataDir, "member/engine.json.tmp"));
    await proceed();
    expectUntouched();
  },
  120_000,
);

testAsReader(
  "a command that has to run as root refuses a link to root's files, and follows the user's own",
  async () => {
    const { home, dataDir, flags } = await stoppedMember("leveldb", 0o700);
    const { file, expectUntouched } = rootsFiles();
    const run = (...args: string[]) =>
      spawnSync("setpriv", ["--bounding-set=-dac_read_search", KVORUMUTL, ...args], {
        encoding: "utf8",
      });
    fs.renameSync(join(dataDir, "member/snap"), join(home, "snap"));
    fs.symlinkSync(join(home, "snap"), join(dataDir, "member/snap"));
    const link = join(dataDir, "member/db/LOG");
    fs.rmSync(link, { force: true });
    fs.symlinkSync(file, link);
    const commands = [
      ["defrag", "--data-dir", dataDir],
      ["snapshot", "save", join(scratchDirectory("saved"), "snapshot.db"), ...flags],
      ["convert", ...flags, "--backend", "lmdb"],
    ];
    for (const command of commands) expect(run(...command).stderr).toContain(`${link} is a link`);
    expectUntouched();
    fs.rmSync(link);
    const { status, stderr } = run(...commands[2]!);
    expect([status, stderr]).toEqual([0, expect.stringContaining("can't run as the directory's")]);
    expect(notTheUsers(home).filter((path) => !fs.lstatSync(path).isSymbolicLink())).toEqual([]);
  },
  120_000,
);

test("no command is led to root's directory by a link in the path", async () => {
  const { home, flags } = await stoppedMember("lmdb", 0o700);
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
    ["backup", "restore", archive, "--output", join(link, "file")],
    ["backup", "verify", archive, "--work-dir", link],
  ]) {
    expect(stderrOf(...command), command.join(" ")).toContain(`${link} is a link to ${directory}`);
  }
  expectUntouched();
}, 120_000);

test("engine.json can't name a file for root to run", async () => {
  const { home, dataDir } = await stoppedMember("lmdb", 0o700);
  const module = join(home, "engine.mjs");
  fs.writeFileSync(module, 'console.error("it ran");');
  const content = JSON.stringify({ engine: module, version: 1 });
  fs.writeFileSync(join(dataDir, "member/engine.json"), content);
  expect(stderrOf("defrag", "--data-dir", dataDir)).toMatch(/^(?!.*it ran).*give --backend/s);
}, 120_000);

test("an engine that only root can read is usable, as a file and as a package", async () => {
  const { home, flags } = await stoppedMember("lmdb", 0o755);
  const cwd = scratchDirectory("engines");
  const module = join(cwd, "node_modules", "private", "index.mjs");
  fs.mkdirSync(dirname(module), { recursive: true });
  fs.writeFileSync(module, `export * from ${JSON.stringify(GATED)};`);
  await utl("convert", ...flags, "--backend", module);
  const args = ["convert", ...flags, "--backend=lmdb", "--previous-backend=private/index.mjs"];
  expect(spawnSync(KVORUMUTL, args, { cwd, encoding: "utf8" }).stdout).toMatch(/^Converted/);
  expect(notTheUsers(home)).toEqual([]);
}, 120_000);

test("files that root had before are usable, and the chown for them covers --wal-dir", async () => {
  const { dataDir, walDir, flags } = await stoppedMember("lmdb", 0o755);
  for (const path of below(walDir)) fs.chownSync(path, 0, 0);
  expect(stderrOf("convert", ...flags, "--backend", "leveldb")).toContain(
    `run chown -R 4321:4322 ${dataDir} ${walDir}\n`,
  );
  expect(notTheUsers(dataDir)).toEqual([]);
}, 120_000);

test("a restore keeps an empty directory's owner, and else prints the chown", async () => {
  const saved = join(scratchDirectory("saved"), "snapshot.db");
  await utl("snapshot", "save", saved, ...(await stoppedMember("lmdb", 0o755)).flags);
  const restore = (...flags: string[]) => stderrOf("snapshot", "restore", saved, ...flags);

  const prepared = userDirectory(0o755);
  fs.mkdirSync(prepared.dataDir);
  fs.chownSync(prepared.dataDir, USER.uid, USER.gid);
  expect(restore(...prepared.flags)).toMatch(/^(?!.*chown).*restored snapshot/s);
  expect(notTheUsers(prepared.home)).toEqual([]);

  const { home, dataDir, walDir } = userDirectory(0o755);
  expect(restore("--data-dir", join(dataDir, "a"), "--wal-dir", walDir)).toContain(
    `run chown -R 4321:4322 ${dataDir} ${walDir}\n`,
  );
  expect(notTheUsers(home)).toEqual(below(home));

  const unknown = join(scratchDirectory("restored"), "data");
  expect(restore("--data-dir", unknown)).toContain(`run chown -R USER: ${unknown}\n`);
}, 120_000);
