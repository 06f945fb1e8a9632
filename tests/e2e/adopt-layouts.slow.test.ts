import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { dirname, join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished } from "vitest";
import { copyDirectory } from "../support/copy-directory.ts";
import { ADOPT, convertToEtcd, etcdOf, fingerprintOf } from "../support/etcd-adoption.ts";
import { onceEach } from "../support/once-each.ts";
import { startEtcd, startKvorum } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";

/** Adoption keeps etcd's database wherever its operator has put it. */

const { path: etcd, test } = etcdOf("3.7");
const isRootOnLinux = process.platform === "linux" && process.getuid?.() === 0;
const testAsRoot = isRootOnLinux ? test : testUnless("only root on Linux can mount");
const TIMEOUT_MS = 180_000;

const original = onceEach(async (path: string) => {
  const server = await startEtcd(path);
  await server.stop();
  return server.dataDir;
});

async function stoppedEtcd() {
  const dataDir = join(scratchDirectory("etcd"), "data");
  copyDirectory(await original(etcd), dataDir);
  return { dataDir, at: (path: string) => join(dataDir, "member", path) };
}

const adopt = (dataDir: string) => startKvorum("lmdb", { dataDir, args: [ADOPT] });

/** Adopts, goes back, and does both again, which replaces the kept database. */
async function expectKept(dataDir: string): Promise<void> {
  const kept = join(dataDir, "member", "etcd-backup.db");
  for (let round = 0; round < 2; round++) {
    const database = fs.readFileSync(join(dataDir, "member", "snap", "db"));
    const node = await adopt(dataDir);
    await node.stop();
    expect(fs.readFileSync(kept).equals(database)).toBe(true);
    expect(node.log()).toContain(`run: rm ${fs.realpathSync(kept)}`);
    expect(await convertToEtcd(dataDir)).toContain(`does not need ${fs.realpathSync(kept)},`);
    await (await startEtcd(etcd, { dataDir })).stop();
  }
}

function moveAndLink(database: string, target: string): void {
  const moved = join(dirname(database), target);
  fs.mkdirSync(dirname(moved), { recursive: true });
  fs.renameSync(database, moved);
  fs.symlinkSync(target, database);
}

testAsRoot.each(["tmpfs", "bind"])(
  "member/snap is a %s mount",
  async (kind) => {
    const { dataDir, at } = await stoppedEtcd();
    const files = join(scratchDirectory("snap"), "snap");
    fs.cpSync(at("snap"), files, { recursive: true });
    execFileSync("mount", [
      ...(kind === "bind" ? ["--bind", files] : ["-t", kind, kind]),
      at("snap"),
    ]);
    onTestFinished(() => void execFileSync("umount", ["-l", at("snap")]));
    if (kind === "tmpfs") fs.cpSync(files, at("snap"), { recursive: true });
    await expectKept(dataDir);
  },
  TIMEOUT_MS,
);

test.each(["real.db", "../../../elsewhere/db"])(
  "snap/db is a link to %s",
  async (target) => {
    const { dataDir, at } = await stoppedEtcd();
    moveAndLink(at("snap/db"), target);
    fs.symlinkSync("gone", at("etcd-backup.db"));
    await expectKept(dataDir);
  },
  TIMEOUT_MS,
);

test.each(["../db/etcd.db", "../etcd-backup.db"])(
  "a link to %s, which adoption would remove, is refused",
  async (target) => {
    const { dataDir, at } = await stoppedEtcd();
    moveAndLink(at("snap/db"), target);
    const before = fingerprintOf(dataDir);
    await expect(adopt(dataDir)).rejects.toThrow("Replace the link by that file");
    expect(fingerprintOf(dataDir)).toEqual(before);
  },
  TIMEOUT_MS,
);
