import { createHash } from "node:crypto";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { loadEngine } from "@kvorum/backends";
import { utf8 } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { Client } from "@kvorum/client";
import { expect, test } from "vitest";
import { dataDirPaths } from "../../packages/server/src/data-dir/data-dir-paths.ts";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { rewriteWal } from "../../packages/server/src/data-dir/wal/rewrite-wal.ts";
import { watched } from "../../packages/server/src/operations/convert/testing/watched.ts";
import { MemberWal } from "../../packages/server/src/operations/repair/member-wal.ts";
import { salvageDataDir } from "../../packages/server/src/operations/salvage/index.ts";
import { etcdOf } from "../support/etcd-adoption.ts";
import { onceEach } from "../support/once-each.ts";
import { findRestorer } from "../support/processes.ts";
import { SoleMember, valuesOf } from "../support/salvage.ts";
import { deleteStore, flipValue, storeOf } from "../support/store-damage.ts";

/** Which sources a repair and a salvage believe, and which store they take for the newest. */

useSmallSegments();

const { path: etcd, test: testWithEtcd } = etcdOf("3.7");
const MARK = createHash("sha256").update("mark").digest();
const BUMP = ["--bump-revision=1000", "--mark-compacted"];

async function putMany({ kv }: Client, prefix: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await kv.put(`${prefix}/${i}`, "");
}

async function stateOf(client: Client) {
  const { hash, header } = await client.maintenance.hashKv(0);
  const members = (await client.cluster.memberList()).members.map(({ ID }) => ID);
  return { hash, revision: header!.revision, members, values: await valuesOf(client) };
}

/** Writes so much that the indexes of the earlier cluster's snapshots lie within the WAL. */
function fill(member: SoleMember, saves: { before?: string; after?: string } = {}) {
  return member.with(async (client) => {
    if (saves.before) await member.saveSnapshot(client, saves.before);
    await client.kv.put("marked", MARK);
    await putMany(client, "new", 20);
    if (saves.after) await member.saveSnapshot(client, saves.after);
    return stateOf(client);
  });
}

const started = (member: SoleMember) => member.with(stateOf, { flags: { "auto-repair": false } });
const walOf = (dataDir: string) => join(dataDir, "member", "wal");

/** Loses the store, and has each tool rebuild it from founding.db, which no other can replace. */
async function expectRebuilt(member: SoleMember): Promise<void> {
  const expected = await fill(member);
  const founding = member.path("founding.db");
  deleteStore(member.dataDir);
  for (const name of ["earlier.db", "later.db"]) {
    const { err } = await member.accept("--force", "--from", member.path(name));
    expect(err).toContain(`${name} is of another history`);
  }
  const repaired = await member.repair("--snapshot", founding);
  expect(repaired.out, repaired.err).toContain("the WAL's history began with");
  expect(await started(member)).toEqual(expected);
  deleteStore(member.dataDir);
  const { out, err } = await member.accept("--from", founding);
  expect(out + err).toContain("Nothing is given up");
  expect(await started(member)).toEqual(expected);
}

async function expectRefused(member: SoleMember, name: string, reason: RegExp): Promise<void> {
  const path = member.path(name);
  expect((await member.repair("--snapshot", path, "--force")).err).toMatch(reason);
  expect((await member.accept("--from", path, "--force")).err).toMatch(reason);
}

/** A stopped cluster with founding.db, and with a snapshot from before and from after that. */
const earlierCluster = onceEach(async (program: "Kvorum" | "etcd") => {
  const member = new SoleMember("lmdb");
  const work = async (client: Client) => {
    await putMany(client, "old", 3);
    await member.saveSnapshot(client, "earlier.db");
    await client.kv.put("old/0", "", { lease: (await client.lease.grant(1_000)).ID });
    await client.auth.userAdd("ann", "her password");
  };
  const later = async (client: Client) => {
    await client.kv.put("old/1", "written after the snapshot");
    await member.saveSnapshot(client, "later.db");
  };
  await member.precede(work, { later, ...(program === "etcd" && { etcd }) });
  return member;
});

const restored = async () => (await earlierCluster("Kvorum")).clone().found();

const RESTORES = [
  ["Kvorum", "kvorumutl", []],
  ["Kvorum", "kvorumutl", ["--bump-revision=0"]],
  ["Kvorum", "kvorumutl", BUMP],
  ["etcd", "kvorumutl", []],
  ["etcd", "kvorumutl", ["--bump-revision=0"]],
  ["etcd", "etcdutl", []],
  ["etcd", "etcdutl", BUMP],
] as const;

for (const [program, tool, flags] of RESTORES) {
  (program === "etcd" ? testWithEtcd : test)(
    `only the snapshot of ${program} that ${tool} has restored with [${flags}] makes the whole store`,
    async () => {
      const member = (await earlierCluster(program)).clone();
      await member.found({ flags, ...(tool === "etcdutl" && { etcdutl: findRestorer(etcd) }) });
      await expectRebuilt(member);
    },
  );
}

testWithEtcd("etcd's other snapshots are refused, although their indexes fit the WAL", async () => {
  const member = new SoleMember("lmdb");
  const work = async (client: Client) => {
    await putMany(client, "old", 3);
    await member.saveSnapshot(client, "earlier.db");
    await putMany(client, "old", 3);
  };
  const later = async (client: Client) => {
    await putMany(client, "new", 1);
    await client.kv.put("new/0", "another value");
    await member.saveSnapshot(client, "later.db");
  };
  await fill(await member.restore(work, { etcd, later }));
  deleteStore(member.dataDir);
  await expectRefused(member, "earlier.db", /at revision 4, and the member's history began at 7/);
  await expectRefused(
    member,
    "later.db",
    /no entry up to its index \d+ has written its revision 9/,
  );
});

testWithEtcd("a snapshot that nothing proves or refutes is never the whole truth", async () => {
  const member = new SoleMember("lmdb");
  // etcd records no origin, so the snapshot that it was restored from can't be recognized.
  const options = { etcd, etcdutl: findRestorer(etcd), flags: BUMP };
  await member.restore((client) => putMany(client, "old", 9), options);
  await member.withEtcd(etcd, async (client) => {
    await putMany(client, "etcd", 20);
    await member.saveSnapshot(client, "own.db");
  });
  const expected = await fill(member);
  member.copyTo("seed");
  const from = ["--from", member.path("founding.db")];

  flipValue(member.dataDir, MARK);
  expect((await member.accept(...from, "--force")).out).not.toContain("rebuilt from");
  const { marked: _, ...intact } = expected.values;
  expect(await member.values()).toEqual(intact);

  member.resetTo("seed");
  deleteStore(member.dataDir);
  const refused = await member.repair("--snapshot", member.path("founding.db"), "--force");
  expect(refused.err).toMatch(/another history.*the member was at revision 1030/);
  expect((await member.accept(...from)).err).toContain("the history of a source is not proven");
  expect((await member.accept(...from, "--force")).out).toMatch(/Nothing proves.*A new history/s);
  expect((await started(member)).revision).toBeGreaterThan(expected.revision);

  member.resetTo("seed");
  deleteStore(member.dataDir);
  expect((await member.repair("--snapshot", member.path("own.db"), "--force")).err).not.toMatch(
    /not repaired/,
  );
  expect(await started(member)).toEqual(expected);
});

test("an older source doesn't replace newer data that the WAL has lost", async () => {
  const member = await restored();
  await member.with((client) => member.saveSnapshot(client, "older.db"));
  const older = member.copyTo("older");
  const { marked: _, ...intact } = (await fill(member, { after: "newer.db" })).values;
  rmSync(walOf(member.dataDir), { recursive: true });
  renameSync(walOf(older), walOf(member.dataDir));
  member.copyTo("seed");
  const from = ["--force", "--from", member.path("older.db")];

  flipValue(member.dataDir, MARK);
  expect((await member.accept(...from)).out).not.toContain("rebuilt from");
  expect(await member.values()).toEqual(intact);

  member.resetTo("seed");
  deleteStore(member.dataDir);
  const { out } = await member.accept(...from, "--from", member.path("newer.db"));
  expect(out).toContain(`rebuilt from ${member.path("newer.db")}`);
  expect(await member.values()).toMatchObject(intact);
});

test("an older source doesn't replace a store that has lost its index, if no WAL follows the source", async () => {
  const member = await restored();
  const { values } = await fill(member, { before: "older.db" });
  const backend = await (await loadEngine("lmdb")).open({ directory: storeOf(member.dataDir) });
  const keys = ["consistent_index", "term"].map((key) => utf8(key));
  await backend.commit(keys.map((key) => ({ bucket: "meta", key, value: undefined })));
  await backend.close();
  // The WAL begins after the source, as when it is purged.
  const paths = dataDirPaths(member.dataDir);
  const wal = await MemberWal.read({ fs: nodeFileSystem, dataDir: paths });
  const { base: start, lastIndex } = wal;
  const snapshot = { ...start, index: lastIndex, term: wal.termAt(lastIndex)! };
  await rewriteWal({ fs: nodeFileSystem, directory: paths.walDirectory, start, snapshot });
  expect((await member.accept("--force", "--from", member.path("older.db"))).code).toBe(0);
  expect(await member.values()).toEqual(values);
});

test("a salvage that loses nothing says so again after a kill at any rename", async () => {
  const member = await restored();
  const expected = await fill(member, { after: "own.db" });
  flipValue(member.dataDir, MARK);
  member.copyTo("seed");
  const reports = new Set<string>();
  for (let renames = 0; ; renames++) {
    member.resetTo("seed");
    let left = renames;
    const fs = watched(nodeFileSystem, (operation) => {
      if (operation === "rename") left--;
      if (left < 0) throw new Error("killed");
    });
    const [first] = await Promise.allSettled([
      salvageDataDir({
        fs,
        dataDir: member.dataDir,
        clock: nodeClock,
        loadEngine,
        sources: [member.path("own.db")],
        approve: () => true,
      }),
    ]);
    if (first.status === "fulfilled") break;
    // Without the source, only a store that the first run has finished can be whole.
    const { out, err } = await member.accept("--dry-run");
    expect(err).toBe("");
    reports.add(out.split(/[.,]/)[0]!);
    if (out.includes("Records of unknown keys are lost")) continue;
    expect((await member.accept()).code).toBe(0);
    expect(await started(member)).toEqual(expected);
  }
  expect(reports).toContain("An earlier run has built the new store");
});
