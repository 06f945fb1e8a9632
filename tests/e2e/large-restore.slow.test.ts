import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { runProgram, scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { backupMetrics } from "../support/backup.ts";
import { startKvorum } from "../support/processes.ts";
import { deleteRange, kv, lease, put, Rpc, range } from "../support/rpc.ts";

const run = (tool: string, args: readonly string[]) =>
  runProgram(fileURLToPath(new URL(`../../packages/ctl/bin/${tool}.js`, import.meta.url)), args);
/** A restore writes a checkpoint from 32 MiB on. */
const MEBIBYTES = 40;
const LEASE = 7n;
const BUMP = 1_000_000_000;
const KEYS = range({ key: Buffer.from([0]), rangeEnd: Buffer.from([0]), keysOnly: true });

async function served<Value>(
  dataDir: string,
  ask: (rpc: Rpc, node: Awaited<ReturnType<typeof startKvorum>>) => Promise<Value>,
  args: readonly string[] = [],
): Promise<Value> {
  const node = await startKvorum("leveldb", { dataDir, args: ["--log-level", "info", ...args] });
  const rpc = new Rpc(node.endpoint);
  try {
    return await ask(rpc, node);
  } finally {
    rpc.close();
    await node.stop();
  }
}

test("the first start of a large store that was restored does not read it through", async () => {
  const directory = scratchDirectory("large-restore");
  const file = join(directory, "saved.snap");
  const before = await served(join(directory, "first"), async (rpc, { endpoint }) => {
    await rpc.call(lease.leaseGrant, { ID: LEASE, TTL: 3_600 });
    const value = Buffer.alloc(1 << 20, "v");
    for (let i = 0; i < MEBIBYTES; i++)
      await rpc.call(kv.put, put({ key: Buffer.from(`k${i % 20}`), value }));
    await rpc.call(kv.put, put({ key: Buffer.from("leased"), lease: LEASE }));
    await rpc.call(kv.deleteRange, deleteRange({ key: Buffer.from("k7") }));
    await run("kvorumctl", ["--endpoints", endpoint, "snapshot", "save", file]);
    return rpc.call(kv.range, KEYS);
  });
  const dataDir = join(directory, "restored");
  await run("kvorumutl", [
    ...["snapshot", "restore", file, "--backend", "leveldb", "--data-dir", dataDir],
    ...["--bump-revision", `${BUMP}`, "--mark-compacted"],
  ]);
  await served(dataDir, async (rpc, { log }) => {
    const revision = before.header!.revision + BUMP;
    expect(log()).toContain(`"checkpoint-rev":${revision}`);
    const { header, kvs } = await rpc.call(kv.range, KEYS);
    expect([header!.revision, kvs]).toEqual([revision, before.kvs]);
    const { keys } = await rpc.call(lease.leaseTimeToLive, { ID: LEASE, keys: true });
    expect(keys.map(String)).toEqual(["leased"]);
  });
}, 300_000);

test("neither does that of a large store that is restored from the backup", async () => {
  const directory = scratchDirectory("large-backup");
  const args = ["--backup-url", `file://${directory}/archive`, "--restore-from-backup"];
  const value = Buffer.alloc(1 << 20, "v");
  await served(join(directory, "first"), async (rpc) => {
    for (let i = 0; i < MEBIBYTES; i++)
      await rpc.call(kv.put, put({ key: Buffer.from(`k${i % 20}`), value }));
  });
  // The base has the large values, and the entries after it change what its index says.
  const change = async (rpc: Rpc, { endpoint }: { readonly endpoint: string }) => {
    await expect.poll(() => backupMetrics(endpoint)).toMatchObject({ revision: MEBIBYTES + 1 });
    await rpc.call(lease.leaseGrant, { ID: LEASE, TTL: 3_600 });
    await rpc.call(kv.put, put({ key: Buffer.from("leased"), lease: LEASE }));
    await rpc.call(kv.deleteRange, deleteRange({ key: Buffer.from("k7") }));
    await rpc.call(kv.compact, { revision: MEBIBYTES, physical: true });
    return rpc.call(kv.range, KEYS);
  };
  const before = await served(join(directory, "first"), change, args);
  const check = async (rpc: Rpc, { log }: { readonly log: () => string }) => {
    expect(log()).toContain('"checkpoint-rev":');
    expect((await rpc.call(kv.range, KEYS)).kvs).toEqual(before.kvs);
    const { keys } = await rpc.call(lease.leaseTimeToLive, { ID: LEASE, keys: true });
    expect(keys.map(String)).toEqual(["leased"]);
  };
  await served(join(directory, "restored"), check, args);
}, 300_000);
