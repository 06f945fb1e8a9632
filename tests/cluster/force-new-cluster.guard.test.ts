import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { kvorumctl } from "../../packages/ctl/src/ctl/kvorumctl-tool.js";
import { run } from "../../packages/ctl/src/test-support.js";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.js";
import { backupJson, backupMetrics } from "../support/backup.js";
import { kvorumOn, TestCluster } from "../support/cluster.js";
import type { ClusterMember } from "../support/cluster-member.js";
import { etcdOf } from "../support/etcd-adoption.js";
import { scratchDirectory, startEtcd } from "../support/processes.js";
import { kv, put, Rpc, range } from "../support/rpc.js";

/** --force-new-cluster raises the revision once, and a forgotten flag splits no cluster. */

const BUMP = 1_000_000_000;
const FORCE = "--force-new-cluster";
const KEY = Buffer.from("k");
const etcd = etcdOf("3.7");

/** One of two members, forced after one put. The caller may change `args` for later starts. */
async function forced(engine: string) {
  const args: string[] = [];
  const programs = [{ ...kvorumOn(engine), mayRepair: true }, kvorumOn(engine)];
  const cluster = await TestCluster.start({ programs, args });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const member = cluster.at(0);
  await member.rpc.call(kv.put, put({ key: KEY }));
  await cluster.stopProcesses("SIGKILL");
  args.push(FORCE);
  await restart(member);
  return { cluster, member, args };
}

async function restart(member: ClusterMember, change = (): unknown => undefined): Promise<void> {
  await member.stop("SIGKILL");
  await change();
  member.launch();
  await member.serving();
}

async function expectBumped(rpc: Rpc, puts: number): Promise<void> {
  const { header, kvs } = await rpc.call(kv.range, range({ key: KEY }));
  expect([header!.revision, kvs[0]!.version]).toEqual([BUMP + 1 + puts, puts]);
  await expect(rpc.call(kv.range, range({ key: KEY, revision: 2 }))).rejects.toThrow("compacted");
}

test.each(["lmdb", "memory"])(
  "the bump survives a kill with %s",
  async (engine) => {
    const { cluster, member, args } = await forced(engine);
    await expectBumped(member.rpc, 1);
    await member.rpc.call(kv.put, put({ key: KEY }));
    await restart(member);
    await expectBumped(member.rpc, 2);

    // The flag is forgotten.
    args.pop();
    await cluster.forget(cluster.at(1));
    const joined = await cluster.join(kvorumOn(engine));
    await joined.serving();
    await expectBumped(joined.rpc, 2);
    await member.stop("SIGKILL");
    args.push(FORCE);
    member.launch();
    expect(await member.exited).toBe(1);
    await expect.poll(() => member.log).toMatch(/also set at the last start.*without the flag/);
    await restart(member, () => args.pop());
    await cluster.equalHash();

    await joined.stop("SIGKILL");
    await restart(member, () => args.push(FORCE));
    const { header } = await member.rpc.call(kv.range, range({ key: KEY }));
    expect(header!.revision).toBe(2 * BUMP + 3);
  },
  240_000,
);

test("it survives a repair and a backup, and a restore goes beyond it", async () => {
  const directory = scratchDirectory("forced");
  const [url, file] = [`file://${directory}/archive`, join(directory, "snapshot.db")];
  const { member, args } = await forced("lmdb");
  const flags = [`--endpoints=${member.endpoint}`, "--dial-timeout=60s"];
  await run(kvorumctl, [...flags, "snapshot", "save", file]);
  const restore = ["snapshot", "restore", file, "--data-dir", join(directory, "restored")];
  expect((await run(kvorumutl, restore)).err).toContain(`from ${BUMP + 2} to ${2 * BUMP + 2}`);

  await member.rpc.call(kv.put, put({ key: KEY }));
  args.splice(0, 1, "--backup-url", url);
  await restart(member, () => rmSync(join(member.spec.dataDir, "member/db"), { recursive: true }));
  expect(member.log).toContain("repaired the store");
  await expectBumped(member.rpc, 2);
  await expect.poll(async () => (await backupMetrics(member.endpoint)).revision).toBe(BUMP + 3);
  expect(await backupJson("restore", url, "--output", file)).toMatchObject({ revision: BUMP + 3 });
}, 240_000);

etcd.test(
  "an etcd that joins gets the bump",
  async () => {
    const { cluster, member, args } = await forced("lmdb");
    await restart(member, () => args.pop());
    await cluster.forget(cluster.at(1));
    const joined = await cluster.join({ kind: "etcd", path: etcd.path });
    await joined.serving();
    await expectBumped(joined.rpc, 1);
    await joined.rpc.call(kv.put, put({ key: KEY }));
    await cluster.equalHash();
  },
  240_000,
);

etcd.test(
  "so does an etcd that takes over the directory",
  async () => {
    const { member } = await forced("lmdb");
    const { dataDir } = member.spec;
    await member.rpc.call(kv.put, put({ key: KEY }));
    await member.stop("SIGKILL");
    const converted = await run(kvorumutl, ["convert", "--data-dir", dataDir, "--backend=etcd"]);
    expect(converted.code, converted.err).toBe(0);
    const server = await startEtcd(etcd.path, { dataDir });
    const rpc = new Rpc(server.endpoint);
    await expectBumped(rpc, 2).finally(async () => {
      rpc.close();
      await server.stop();
    });
  },
  240_000,
);
