import { execFileSync } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, onTestFinished, test } from "vitest";
import { run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { kvorumOn, settled, TestCluster } from "../support/cluster.ts";
import type { ClusterMember, Program } from "../support/cluster-member.ts";
import { ADOPT, etcdOf } from "../support/etcd-adoption.ts";
import { ctlAt } from "../support/on-call.ts";
import { kv, put, range } from "../support/rpc.ts";

/** Real members that meet data of another history, or write other data than their peers. */

useSmallSegments();

const KVORUM = { ...kvorumOn("lmdb"), mayRepair: true };
const ALARM = /another history|other data for the same entries|repaired the store/;
const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));

async function create(programs: readonly Program[], args: string[] = []): Promise<TestCluster> {
  const cluster = await TestCluster.create({ programs, args });
  onTestFinished(() => cluster.stop("SIGKILL"));
  return cluster;
}

async function start(programs: readonly Program[]): Promise<TestCluster> {
  const cluster = await create(programs);
  await cluster.launchAll();
  return cluster;
}

function write({ rpc }: ClusterMember, value: string, key = "k") {
  const request = put({ key: Buffer.from(key), value: Buffer.from(value) });
  return settled(() => rpc.call(kv.put, request));
}

async function read({ rpc }: ClusterMember, key = "k"): Promise<string> {
  const { kvs } = await rpc.call(kv.range, range({ key: Buffer.from(key) }));
  return String(Buffer.from(kvs[0]!.value));
}

/** Writes the value, and saves a snapshot that has it. */
async function snapshotWith(member: ClusterMember, value: string): Promise<string> {
  await write(member, value);
  const file = join(scratchDirectory("snapshot"), "saved.db");
  expect(await ctlAt(member.endpoint).text(["snapshot", "save", file])).toMatchObject({ code: 0 });
  return file;
}

/** Empties the member's directory. @returns the arguments that restore it with the ids it had */
function restoreArgs(cluster: TestCluster, member: ClusterMember, file: string): string[] {
  member.wipe();
  return [
    ...["snapshot", "restore", file, `--name=${member.name}`, `--data-dir=${member.spec.dataDir}`],
    ...[`--initial-cluster=${cluster.initialCluster}`, "--initial-cluster-token=etcd-cluster-1"],
    `--initial-advertise-peer-urls=${member.peerUrl}`,
  ];
}

async function restore(cluster: TestCluster, member: ClusterMember, file: string): Promise<void> {
  const args = [...restoreArgs(cluster, member, file), "--bump-revision=0"];
  expect(await run(kvorumutl, args)).toMatchObject({ code: 0 });
}

async function expectEnd(member: ClusterMember, message: RegExp): Promise<void> {
  expect(await member.exited).toBe(1);
  await expect.poll(() => member.log).toMatch(new RegExp(`"level":"fatal".*${message.source}`));
}

async function gauge({ clientUrl }: ClusterMember, name: string): Promise<string | undefined> {
  const exposition = await (await fetch(`${clientUrl}/metrics`)).text();
  return new RegExp(`^${name} (.*)$`, "m").exec(exposition)?.[1];
}

test("a survivor, an odd restore and an emptied member each end beside a restored pair", async () => {
  const cluster = await start([KVORUM, KVORUM, KVORUM]);
  const [odd, ...pair] = cluster.members as [ClusterMember, ...ClusterMember[]];
  const [older, newer] = [await snapshotWith(odd, "older"), await snapshotWith(odd, "newer")];
  await cluster.stopProcesses("SIGKILL");
  for (const member of pair) await restore(cluster, member, older);
  for (const member of cluster.members) member.launch();
  await expectEnd(odd, /another history than members .*began with different data.*member remove/);

  await restore(cluster, odd, newer);
  odd.launch();
  await expectEnd(odd, /this member at revision 3 with hash .* at revision 2 with hash/);

  await restore(cluster, odd, older);
  odd.launch();
  await odd.serving();
  for (const member of cluster.members) expect(await read(member)).toBe("older");

  await odd.stop();
  await restore(cluster, odd, older);
  odd.launch();
  await expectEnd(odd, /emptied or restored, but members .* have gone on/);
  for (const member of pair) expect(await read(member)).toBe("older");
}, 180_000);

test("a store of an earlier cluster is replaced from a peer, and refused without one", async () => {
  const cluster = await start([KVORUM, KVORUM]);
  const member = cluster.at(0);
  const [store, foreign] = [join(member.spec.dataDir, "member/db"), scratchDirectory("foreign")];
  await write(member, "foreign");
  await cluster.stopProcesses();
  cpSync(store, foreign, { recursive: true });
  for (const each of cluster.members) each.wipe();
  await cluster.launchAll();
  await write(member, "ours");
  await cluster.stopProcesses();
  rmSync(store, { recursive: true });
  cpSync(foreign, store, { recursive: true });

  // The member's own WAL could rebuild the store, but the WAL may be the stranger.
  member.launch();
  await expect.poll(() => member.log).toContain("waiting for a source to repair the store");
  expect(member.log).toContain("is of another history than the WAL");
  cluster.at(1).launch();
  await member.serving();
  expect(member.log).toMatch(/"repaired the store","source":"member /);
  expect(await read(member)).toBe("ours");
}, 180_000);

describe("a member that applies one put wrongly", () => {
  const main = pathOf("../../packages/server/src/main.ts");
  const bin = pathOf("../../packages/server/bin/kvorum.js");
  const misapplying = ["--import", pathOf("../support/misapply.mjs")];

  function faultyOnce(): Program {
    let starts = 0;
    const command = () => (starts++ === 0 ? [process.execPath, ...misapplying, main] : [bin]);
    return { kind: "kvorum", engine: "lmdb", command };
  }

  test("is outvoted, and its next start repairs it from a peer", async () => {
    const cluster = await start([faultyOnce(), KVORUM, KVORUM]);
    const member = cluster.at(0);
    await write(cluster.at(1), "right", "misapplied");
    await expectEnd(member, /the store has diverged/);
    member.launch();
    await member.serving();
    expect(member.log).toMatch(/"repaired the store","source":"member /);
    expect(await read(member, "misapplied")).toBe("right");
    await cluster.equalHash();
    await expect.poll(() => gauge(cluster.at(1), "kvorum_peers_diverged")).toBe("0");
  }, 180_000);
});

const etcd = etcdOf("3.7");

etcd.test(
  "one snapshot is one history, whichever tool restores it",
  async () => {
    const source = await start([KVORUM]);
    const ctl = ctlAt(source.at(0).endpoint);
    await snapshotWith(source.at(0), "compacted");
    for (const args of ["lease grant 1", "lease grant 600", "role add r", "compact 2"]) {
      expect(await ctl.text(args.split(" "))).toMatchObject({ code: 0 });
    }
    const file = await snapshotWith(source.at(0), "restored");
    for (const bump of [["--bump-revision=0"], ["--bump-revision=1000", "--mark-compacted"]]) {
      const cluster = await create(["lmdb", "leveldb", "sqlite"].map(kvorumOn), [ADOPT]);
      for (const [i, member] of cluster.members.entries()) {
        const args = [...restoreArgs(cluster, member, file), ...bump];
        if (i > 0) execFileSync(join(dirname(etcd.path), "etcdutl"), args, { stdio: "ignore" });
        else expect(await run(kvorumutl, args)).toMatchObject({ code: 0 });
      }
      await cluster.launchAll();
      await write(cluster.at(1), "later");
      await cluster.equalHash();
      for (const { log } of cluster.members) {
        expect(log).toContain("hashing the restored data");
        expect(log).not.toMatch(ALARM);
      }
      await cluster.stopProcesses("SIGKILL");
    }
  },
  180_000,
);
