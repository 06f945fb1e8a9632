import { cpSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Client, compare, op } from "@kvorum/client";
import { afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { type EmbeddedServer, startEmbedded } from "../../packages/server/src/embed.js";
import { scratchDirectory } from "../support/processes.js";

/**
 * A member whose records can't be read any more, in a process that goes on after its fault. An error
 * that nobody catches fails these tests.
 */

const backend = fileURLToPath(new URL("../support/failing-engine.mjs", import.meta.url));
const KEYS = 50;

let dataDir: string;
let server: EmbeddedServer;
let client: Client;
let faults: string[];
let log: string;

async function start(): Promise<void> {
  faults = [];
  log = "";
  const onFault = (error: unknown) => void faults.push(String(error));
  server = await startEmbedded({ backend, dataDir, onFault, onLogLine: (line) => (log += line) });
  client = new Client({ endpoints: [...server.endpoints] });
}

async function stop(): Promise<void> {
  await client.close();
  await server.stop();
}

const mark = (): string => join(dataDir, "member", "damaged");

const filled = join(scratchDirectory("readable"), "data");

beforeAll(async () => {
  dataDir = filled;
  await start();
  for (let i = 0; i < KEYS; i++) await client.kv.put(`k${i}`, "old");
  await stop();
});

beforeEach(async () => {
  dataDir = join(scratchDirectory("unreadable"), "data");
  cpSync(filled, dataDir, { recursive: true });
  await start();
  writeFileSync(mark(), "");
});

afterEach(stop);

test.each([
  ["a read of a key", () => client.kv.get("k1")],
  ["a range", () => client.kv.get("k", { prefix: true })],
  ["a watch of a key", () => client.watch("k1", { startRevision: 2 }).changes().next()],
  ["a watch of all", () => client.watch("k", { prefix: true, startRevision: 2 }).changes().next()],
])("%s is a fault, which is told once and stops the member", async (_, read) => {
  // A watch waits until its client is closed.
  const reading = read().catch(() => "failed");
  await expect.poll(() => faults).toEqual([expect.stringContaining("some file is damaged")]);
  await client.close();
  expect(await reading).not.toHaveProperty("kvs");
  await expect.poll(() => log).toContain("closed etcd server");
  await server.stop();
  expect(faults).toHaveLength(1);
});

test("an entry that was applied by half is applied whole at the next start", async () => {
  const success = [op.put("first", "new"), op.put("k1", "new", { prevKv: true })];
  const puts = client.kv.txn({ success }, { timeoutMs: 1_000 });
  await expect(puts).rejects.toThrow();
  expect(faults).toHaveLength(1);
  await stop();
  rmSync(mark());
  await start();
  for (const key of ["first", "k1"])
    expect(String((await client.kv.get(key)).kvs[0]?.value)).toBe("new");
});

test.each([
  ["a hash", () => client.maintenance.hashKv(0)],
  ["a snapshot", () => client.maintenance.snapshot().next()],
])("%s fails with the cause, which the log has too, and the member goes on", async (_, ask) => {
  await expect(ask()).rejects.toThrow("some file is damaged");
  expect(log).toMatch(/"level":"warn".*some file is damaged/);
  await client.kv.put("other", "");
  expect(faults).toEqual([]);
});

test("records that a scan leaves out fail a snapshot, and are a fault in a watch", async () => {
  renameSync(mark(), join(dataDir, "member", "lossy"));
  const lost = `the engine has lost ${KEYS} of the records`;
  await expect(client.maintenance.snapshot().next()).rejects.toThrow(lost);
  expect(log).toContain(lost);
  expect(faults).toEqual([]);
  const changes = client.watch("k", { prefix: true, startRevision: 2 }).changes();
  // A watch waits until its client is closed.
  void changes.next().catch(() => "failed");
  await expect.poll(() => faults).toEqual([expect.stringContaining(lost)]);
});

test("a physical compaction that fails says why", async () => {
  await expect(client.kv.compact(KEYS, { physical: true })).rejects.toThrow("some file is damaged");
});

test("an engine that has failed by itself is a fault, too", async () => {
  writeFileSync(join(dataDir, "member", "failed"), "");
  await client.maintenance.status();
  expect(faults).toEqual([expect.stringContaining("some file is damaged")]);
});

test("so is a record of the member's own that can't be read", async () => {
  writeFileSync(join(dataDir, "member", "unreadable"), "");
  await expect(client.maintenance.status({ timeoutMs: 1_000 })).rejects.toThrow();
  expect(faults).toEqual([expect.stringContaining("some file is damaged")]);
});

test("a fault before the member serves fails its start, and frees the directory", async () => {
  const txn = { compare: [compare.value("k1", "=", "old")], success: [op.put("k1", "new")] };
  await expect(client.kv.txn(txn, { timeoutMs: 1_000 })).rejects.toThrow();
  await stop();
  rmSync(mark());
  writeFileSync(join(dataDir, "member", "failed"), "");
  await expect(start()).rejects.toThrow("some file is damaged");
  rmSync(join(dataDir, "member", "failed"));
  await start();
  expect(String((await client.kv.get("k1")).kvs[0]?.value)).toBe("new");
});
