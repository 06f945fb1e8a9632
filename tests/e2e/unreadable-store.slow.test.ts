import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { Client, compare, op } from "@kvorum/client";
import { afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { type EmbeddedServer, startEmbedded } from "../../packages/server/src/embed.ts";
import { copyDirectory } from "../support/copy-directory.ts";

/**
 * A member whose records can't be read any more, in a process that goes on after its fault. An error
 * that nobody catches fails these tests.
 */

useSmallSegments();

const backend = fileURLToPath(new URL("../support/failing-engine.mjs", import.meta.url));
const KEYS = 50;

let dataDir: string;
let server: EmbeddedServer;
let client: Client;
let faults: string[];
let log: string;
let noteAtFault: string;

async function start(flags: Record<string, string> = {}): Promise<void> {
  faults = [];
  log = "";
  const onFault = (error: unknown) => {
    noteAtFault = note();
    faults.push(String(error));
  };
  const onLogLine = (line: string) => (log += line);
  server = await startEmbedded({ backend, dataDir, flags, onFault, onLogLine });
  client = new Client({ endpoints: [...server.endpoints] });
}

async function stop(): Promise<void> {
  await client.close();
  await server.stop();
}

/** Expects that a call ends in a fault of the member, and gets no response for a second after it. */
async function expectFault(call: (options: { signal: AbortSignal }) => Promise<unknown>) {
  const giveUp = new AbortController();
  const giveUpLater = async () => {
    await expect.poll(() => faults).not.toEqual([]);
    setTimeout(() => giveUp.abort(), 1_000);
  };
  await Promise.all([expect(call({ signal: giveUp.signal })).rejects.toThrow(), giveUpLater()]);
}

const mark = (): string => join(dataDir, "member", "damaged");

/** The corruption note; empty if there is none. */
function note(): string {
  const path = join(dataDir, "member", "corruption");
  return existsSync(path) ? readFileSync(path, "utf8") : "";
}

const fetchPath = (path: string) => fetch(`http://${server.endpoints[0]}${path}`);

const filled = join(scratchDirectory("readable"), "data");

beforeAll(async () => {
  dataDir = filled;
  await start();
  for (let i = 0; i < KEYS; i++) await client.kv.put(`k${i}`, "old");
  await stop();
});

beforeEach(async () => {
  dataDir = join(scratchDirectory("unreadable"), "data");
  copyDirectory(filled, dataDir);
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
  expect(noteAtFault).toContain("some file is damaged");
  await client.close();
  expect(await reading).not.toHaveProperty("kvs");
  await expect.poll(() => log).toContain("closed etcd server");
  await server.stop();
  expect(faults).toHaveLength(1);
});

test("an entry that was applied by half is applied whole at the next start", async () => {
  const success = [op.put("first", "new"), op.put("k1", "new", { prevKv: true })];
  await expectFault((options) => client.kv.txn({ success }, options));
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
  expect(note()).toContain("some file is damaged");
});

test("a member that serves on stays ready, and /readyz and its metrics say why", async () => {
  expect(await (await fetchPath("/metrics")).text()).toContain("\nkvorum_store_corrupt 0\n");
  await expect(client.maintenance.hashKv(0)).rejects.toThrow();
  const ready = await fetchPath("/readyz");
  expect([ready.status, await ready.text()]).toEqual([
    200,
    "[!]store corrupt, serving on: some file is damaged\nok\n",
  ]);
  expect(await (await fetchPath("/readyz?exclude=data_corruption")).text()).toBe("ok\n");
  const metrics = await (await fetchPath("/metrics")).text();
  expect(metrics).toContain("\nkvorum_store_corrupt 1\n");
  expect(metrics).toContain('kvorum_store_corruption_info{error="some file is damaged"} 1');
});

test("a past repair shows in /readyz?verbose and the metrics, without a record's bytes", async () => {
  await stop();
  rmSync(mark());
  const reason = 'the record 726f6f74 of bucket "authUsers" is corrupt';
  const repair = { timeMs: 1_000_000, reason, source: "member 7", evidence: "/old" };
  writeFileSync(join(dataDir, "member", "repairs.json"), JSON.stringify([repair]));
  await start();
  expect(await (await fetchPath("/readyz")).text()).toBe("ok\n");
  expect(await (await fetchPath("/readyz?verbose")).text()).toContain(
    '[i]store repaired at 1970-01-01T00:16:40.000Z from member 7: the record of bucket "authUsers" is corrupt\nok\n',
  );
  const metrics = await (await fetchPath("/metrics")).text();
  expect(metrics).toContain("\nkvorum_repairs_total 1\n");
  expect(metrics).toContain("\nkvorum_last_repair_timestamp_seconds 1000\n");
  expect(metrics).toMatch(/^kvorum_last_repair_info\{reason="the record of .*source="member 7"/m);
});

test("records that a scan leaves out fail a snapshot, and are a fault in a watch", async () => {
  renameSync(mark(), join(dataDir, "member", "lossy"));
  const lost = `the engine has lost ${KEYS} of the records`;
  await expect(client.maintenance.snapshot().next()).rejects.toThrow(lost);
  expect(log).toContain(lost);
  expect(note()).toContain(lost);
  expect(faults).toEqual([]);
  const changes = client.watch("k", { prefix: true, startRevision: 2 }).changes();
  // A watch waits until its client is closed.
  void changes.next().catch(() => "failed");
  await expect.poll(() => faults).toEqual([expect.stringContaining(lost)]);
});

test("a physical compaction that fails says why", async () => {
  await stop();
  rmSync(mark());
  // A compaction reads records only for its hash.
  await start({ "feature-gates": "CompactHashCheck=true" });
  writeFileSync(mark(), "");
  await expect(client.kv.compact(KEYS, { physical: true })).rejects.toThrow("some file is damaged");
  expect(note()).toContain("some file is damaged");
});

test("an engine that has failed by itself is a fault, too", async () => {
  writeFileSync(join(dataDir, "member", "failed"), "");
  // The member asks for the store's size by itself too, so it may have stopped before this call.
  await Promise.allSettled([client.maintenance.status()]);
  expect(faults).toEqual([expect.stringContaining("some file is damaged")]);
});

test("an unreadable record of the member's own is a fault", async () => {
  writeFileSync(join(dataDir, "member", "unreadable"), "");
  await expectFault((options) => client.maintenance.status(options));
  expect(faults).toEqual([expect.stringContaining("some file is damaged")]);
});

test("a fault before the member serves fails its start, and frees the directory", async () => {
  const txn = { compare: [compare.value("k1", "=", "old")], success: [op.put("k1", "new")] };
  await expectFault((options) => client.kv.txn(txn, options));
  await stop();
  rmSync(mark());
  writeFileSync(join(dataDir, "member", "failed"), "");
  await expect(start()).rejects.toThrow("some file is damaged");
  rmSync(join(dataDir, "member", "failed"));
  await start();
  expect(String((await client.kv.get("k1")).kvs[0]?.value)).toBe("new");
});
