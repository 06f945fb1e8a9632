import { once } from "node:events";
import * as fs from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { loadEngine } from "@kvorum/backends";
import { reservePort, runProgram, scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { expect, onTestFinished, test } from "vitest";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { copyDirectory } from "../support/copy-directory.ts";
import { diskEngines } from "../support/engines.ts";
import { onceEach } from "../support/once-each.ts";
import { launchKvorum, startKvorum } from "../support/processes.ts";

/** The engine is a flag, also for a directory that has data. */

useSmallSegments();

const pathOf = (path: string) => fileURLToPath(new URL(path, import.meta.url));
const GATED = pathOf("../support/gated-engine.mjs");

function utl(...args: string[]) {
  return runProgram(pathOf("../../packages/ctl/bin/kvorumutl.js"), args);
}

const engineFile = (dataDir: string) =>
  JSON.parse(fs.readFileSync(join(dataDir, "member", "engine.json"), "utf8"));
const storesIn = (dataDir: string) =>
  fs.readdirSync(join(dataDir, "member")).filter((name) => name.startsWith("db"));

type Options = Parameters<typeof startEmbedded>[0];

async function withMember<Result>(options: Options, use: (client: Client) => Promise<Result>) {
  const server = await startEmbedded(options);
  const client = new Client({ endpoints: server.endpoints });
  try {
    return await use(client);
  } finally {
    client.close();
    await server[Symbol.asyncDispose]();
  }
}

async function fill(client: Client): Promise<void> {
  const { ID: lease } = await client.lease.grant(3_600);
  await client.kv.put("leased", "v", { lease });
  for (let i = 0; i < 30; i++) await client.kv.put(`k${i % 10}`, `${i}`.repeat(5_000));
  await client.kv.delete("k3");
  await client.kv.compact(10, { physical: true });
  await client.auth.roleAdd("reader");
  await client.auth.userAdd("ann", "secret");
  await client.auth.userGrantRole("ann", "reader");
}

async function stateOf(client: Client) {
  const { header, kvs } = await client.kv.get("", { prefix: true });
  const { hash, compactRevision } = await client.maintenance.hashKv(0);
  const leased = kvs.find(({ key }) => String(key) === "leased")!;
  return {
    ids: [header.clusterId, header.memberId],
    store: [header.revision, hash, compactRevision, kvs.length],
    pastVersion: (await client.kv.get("k3", { revision: 20 })).kvs[0]?.version,
    lease: (await client.lease.timeToLive(leased.lease, { keys: true })).keys.map(String),
    roles: (await client.auth.userGet("ann")).roles,
    alarms: (await client.maintenance.alarmList()).alarms.length,
  };
}

const original = onceEach(async (backend: string) => {
  const dataDir = join(scratchDirectory("convert"), "data");
  const state = await withMember({ dataDir, backend, flags: { "bcrypt-cost": 4 } }, (client) =>
    fill(client).then(() => stateOf(client)),
  );
  return { dataDir, state };
});

async function filled(backend: string) {
  const { dataDir: from, state } = await original(backend);
  const dataDir = join(scratchDirectory("convert"), "data");
  copyDirectory(from, dataDir);
  return { dataDir, state };
}

test("a killed member with its own --wal-dir goes through every engine and back", async () => {
  const args = ["--wal-dir", join(scratchDirectory("wal"), "wal"), "--previous-backend", GATED];
  const [first, ...others] = diskEngines();
  let dataDir: string | undefined;
  let state: unknown;
  for (const engine of [first!, ...others, GATED, `${first}?values=zstd`]) {
    const node = await startKvorum(engine, { args, ...(dataDir && { dataDir }) });
    const client = new Client({ endpoints: [node.endpoint] });
    if (dataDir === undefined) await fill(client);
    else {
      expect(await stateOf(client), engine).toEqual(state);
      expect(node.log()).toMatch(/converting the store.*"requested-by":"--backend /);
    }
    // Only the WAL has this one when the member is killed.
    await client.kv.put("last", engine);
    state = await stateOf(client);
    client.close();
    await node.stop("SIGKILL");
    dataDir = node.dataDir;
    expect(storesIn(dataDir)).toHaveLength(1);
  }
}, 180_000);

test("an alarm survives", async () => {
  const { dataDir } = await filled("lmdb");
  const flags = { "quota-backend-bytes": 1, "auto-compaction-retention": 0 };
  await withMember({ dataDir, flags }, (client) =>
    expect(client.kv.put("k", "v")).rejects.toThrow("space exceeded"),
  );
  const converted = await withMember({ dataDir, flags, backend: "leveldb" }, stateOf);
  expect(converted).toMatchObject({ alarms: 1 });
});

test("a directory keeps its engine and settings, and other settings convert nothing", async () => {
  const { dataDir, state } = await filled("leveldb?values=zstd&block=8KiB");
  const lines: string[] = [];
  const onLogLine = (line: string) => lines.push(line);
  expect(await withMember({ dataDir, onLogLine }, stateOf)).toEqual(state);
  expect(lines.join()).toContain('"backend":"leveldb?values=zstd&block=8KiB"');

  await withMember({ dataDir, backend: "leveldb", onLogLine }, stateOf);
  expect(lines.join()).toContain("settings differ from those of the last start");
  expect(engineFile(dataDir)).toEqual({ engine: "leveldb", version: 3, settings: "" });
});

test("a module is loaded only when the user names it, also as an object", async () => {
  const { dataDir, state } = await filled(GATED);
  // A directory that names a module which does exist.
  const file = join(dataDir, "member", "engine.json");
  fs.writeFileSync(file, JSON.stringify({ engine: GATED, version: 1 }));
  await expect(startEmbedded({ dataDir })).rejects.toThrow(
    /not built in. Name its module: backend: /,
  );
  await expect(startEmbedded({ dataDir, backend: "lmdb" })).rejects.toThrow("previousBackend: ");
  await expect(utl("convert", "--data-dir", dataDir, "--backend", "lmdb")).rejects.toThrow(
    "Name its module: --previous-backend",
  );

  fs.writeFileSync(file, JSON.stringify({ engine: "gated", version: 1 }));
  const gated = await loadEngine(GATED);
  expect(await withMember({ dataDir, backend: gated }, stateOf)).toEqual(state);
  const away = { dataDir, backend: await loadEngine("lmdb"), previousBackend: gated };
  expect(await withMember(away, stateOf)).toEqual(state);
  await expect(startEmbedded({ backend: { name: "half" } as never })).rejects.toThrow(
    'its "open" is not a function',
  );
});

test("kvorumutl convert estimates, applies and removes values=zstd, and names the flag", async () => {
  const { dataDir, state } = await filled("lmdb");
  const convert = (...args: string[]) =>
    utl("convert", "--data-dir", dataDir, "--backend", ...args);
  expect((await convert("sqlite", "--dry-run")).stdout).toMatch(/needs .* of free space/);
  expect(engineFile(dataDir)).toEqual({ engine: "lmdb", version: 1 });

  const bytes = () =>
    fs.statSync(join(dataDir, "member", storesIn(dataDir)[0]!, "data.000001.mdb")).size;
  const plainBytes = bytes();
  const { stdout } = await convert("lmdb?values=zstd");
  expect(stdout).toContain("no --backend, or --backend 'lmdb?values=zstd'.");
  expect(bytes()).toBeLessThan(plainBytes / 2);

  await expect(convert("lmdb", "--quota-backend-bytes", "100000")).rejects.toThrow("NOSPACE");
  await convert("lmdb");
  expect(engineFile(dataDir)).toMatchObject({ version: 1 });
  expect(await withMember({ dataDir }, stateOf)).toEqual(state);
}, 120_000);

test("without repairs a corrupt store is refused, and stays", async () => {
  const { dataDir } = await filled("lmdb");
  const file = join(dataDir, "member", "db", "data.000001.mdb");
  const corrupt = fs.readFileSync(file, "latin1").replaceAll("29292929", "29292920");
  fs.writeFileSync(file, corrupt, "latin1");
  const flags = { "auto-repair": false };
  await expect(startEmbedded({ dataDir, backend: "leveldb", flags })).rejects.toThrow(
    /not converted to "leveldb": .* corrupt.*start with backend: "lmdb"/,
  );
  expect(storesIn(dataDir)).toEqual(["db"]);
  expect(fs.readFileSync(file, "latin1") === corrupt).toBe(true);
});

test("a person is told of the conversion, the console's address, and why a start fails", async () => {
  const { dataDir } = await filled("lmdb");
  const through = ["env", "KVORUM_CONSOLE=1", "KVORUM_BANNER=1", "sh", "-c", 'exec "$0" "$@" >&2'];
  const node = await startKvorum("leveldb", { dataDir, through });
  await expect.poll(node.log).toContain(`console    http://${node.endpoint}/ui/\n`);
  await node.stop();
  expect(node.log()).toMatch(/^Converting .* from lmdb to leveldb, because of --backend leveldb$/m);

  const refused = await launchKvorum("memory", { dataDir, through });
  await expect
    .poll(refused.log)
    .toMatch(/\nKvorum did not start: .* start with --backend leveldb\n/);
  expect(await refused.exited).toBe(1);
});

test("a long conversion reports to probes, systemd and the log; a signal cleans it up", async () => {
  const { dataDir } = await filled("lmdb");
  const require = createRequire(new URL("../../packages/server/package.json", import.meta.url));
  const { DgramSocket } = require("node-unix-socket") as typeof import("node-unix-socket");
  const socket = join(scratchDirectory("notify"), "socket");
  const systemd = new DgramSocket();
  systemd.bind(socket);
  onTestFinished(() => systemd.close());
  const states: string[] = [];
  systemd.on("data", (bytes) => states.push(String(bytes)));

  fs.writeFileSync(join(dataDir, "gate"), "");
  const metrics = `http://127.0.0.1:${await reservePort()}`;
  const node = await launchKvorum(GATED, {
    dataDir,
    args: ["--listen-metrics-urls", metrics, "--log-level", "info"],
    through: ["env", `NOTIFY_SOCKET=${socket}`],
  });
  onTestFinished(() => node.stop("SIGKILL"));
  await expect.poll(node.log).toContain("conversion in progress");
  await expect.poll(() => storesIn(dataDir)).toHaveLength(2);
  const statusOf = async (path: string) => (await fetch(metrics + path)).status;
  const paths = ["/livez", "/health?serializable=true", "/readyz", "/health"];
  expect(await Promise.all(paths.map(statusOf))).toEqual([200, 200, 503, 503]);
  await expect.poll(() => states.join()).toMatch(/EXTEND_TIMEOUT_USEC=\d+\nSTATUS=Converting/);

  const ended = once(node.process, "exit");
  node.process.kill("SIGTERM");
  await expect.poll(node.log).toContain("received signal");
  fs.rmSync(join(dataDir, "gate"));
  expect(await ended).toEqual([null, "SIGTERM"]);
  expect(node.log()).not.toContain('"fatal"');
  expect(storesIn(dataDir)).toEqual(["db"]);
});
