import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { kvorumctl } from "../../packages/ctl/src/ctl/kvorumctl-tool.ts";
import { run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import { backupJson, backupMetrics } from "../support/backup.ts";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import type { ClusterMember } from "../support/cluster-member.ts";
import { etcdOf } from "../support/etcd-adoption.ts";
import { startEtcd } from "../support/processes.ts";
import { kv, put, Rpc, range } from "../support/rpc.ts";

/** --force-new-cluster raises the revision once, and a forgotten flag splits no cluster. */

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
  const { revision: jump } = (await member.rpc.call(kv.range, range({ key: KEY }))).header!;
  expect(jump).toBeGreaterThan(1e9);
  /** The key has had so many puts, of which one was before the jump. */
  async function expectJumped(rpc: Rpc, puts: number): Promise<void> {
    const { header, kvs } = await rpc.call(kv.range, range({ key: KEY }));
    expect([header!.revision, kvs[0]!.version]).toEqual([jump + puts - 1, puts]);
    await expect(rpc.call(kv.range, range({ key: KEY, revision: 2 }))).rejects.toThrow("compacted");
  }
  return { cluster, member, args, jump, expectJumped };
}

async function restart(member: ClusterMember, change = (): unknown => undefined): Promise<void> {
  await member.stop("SIGKILL");
  await change();
  member.launch();
  await member.serving();
}

test.each(["lmdb", "memory"])(
  "the jump survives a kill with %s",
  async (engine) => {
    const { cluster, member, args, jump, expectJumped } = await forced(engine);
    await expectJumped(member.rpc, 1);
    await member.rpc.call(kv.put, put({ key: KEY }));
    await restart(member);
    await expectJumped(member.rpc, 2);

    // The flag is forgotten.
    args.pop();
    await cluster.forget(cluster.at(1));
    const joined = await cluster.join(kvorumOn(engine));
    await joined.serving();
    await expectJumped(joined.rpc, 2);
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
    expect(header!.revision).toBeGreaterThan(jump + 1);
  },
  240_000,
);

test("it shows in a snapshot at once, and survives a repair and a backup", async () => {
  const directory = scratchDirectory("forced");
  const [url, file] = [`file://${directory}/archive`, join(directory, "snapshot.db")];
  const { member, args, jump, expectJumped } = await forced("lmdb");
  const flags = [`--endpoints=${member.endpoint}`, "--dial-timeout=60s"];
  await run(kvorumctl, [...flags, "snapshot", "save", file]);
  const status = await run(kvorumutl, ["snapshot", "status", file, "-w", "json"]);
  expect(JSON.parse(status.out).revision).toBe(jump);

  await member.rpc.call(kv.put, put({ key: KEY }));
  args.splice(0, 1, "--backup-url", url);
  await restart(member, () => rmSync(join(member.spec.dataDir, "member/db"), { recursive: true }));
  expect(member.log).toContain("repaired the store");
  await expectJumped(member.rpc, 2);
  await expect.poll(async () => (await backupMetrics(member.endpoint)).revision).toBe(jump + 1);
  expect(await backupJson("restore", url, "--output", file)).toMatchObject({ revision: jump + 1 });
}, 240_000);

etcd.test(
  "an etcd that joins gets the jump, and so does one that takes over the directory",
  async () => {
    const { cluster, member, args, expectJumped } = await forced("lmdb");
    const dataDir = join(scratchDirectory("forced"), "copy");
    await member.rpc.call(kv.put, put({ key: KEY }));
    await restart(member, () => {
      cpSync(member.spec.dataDir, dataDir, { recursive: true, verbatimSymlinks: true });
      args.pop();
    });
    await cluster.forget(cluster.at(1));
    const joined = await cluster.join({ kind: "etcd", path: etcd.path });
    await joined.serving();
    await expectJumped(joined.rpc, 2);
    await joined.rpc.call(kv.put, put({ key: KEY }));
    await cluster.equalHash();
    await cluster.stopProcesses("SIGKILL");

    const converted = await run(kvorumutl, ["convert", "--data-dir", dataDir, "--backend=etcd"]);
    expect(converted.code, converted.err).toBe(0);
    const server = await startEtcd(etcd.path, { dataDir });
    const rpc = new Rpc(server.endpoint);
    await expectJumped(rpc, 2).finally(async () => {
      rpc.close();
      await server.stop();
    });
  },
  240_000,
);
