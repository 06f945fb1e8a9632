import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { reserveUrl, runProgram, scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { DEADLINE_MS } from "../support/deadline.ts";
import { diskEngines } from "../support/engines.ts";
import { takenInTurn } from "../support/turns.ts";

/** What the program around an embedded member does must not reach the member. */

const ENGINES = diskEngines();

const built = (name: string) => JSON.stringify(new URL(`../../dist/${name}.js`, import.meta.url));

interface Host {
  readonly cwd: string;
  readonly flags?: readonly string[];
  readonly env?: NodeJS.ProcessEnv;
}

async function runHost(program: string, { cwd, flags = [], env }: Host): Promise<string> {
  const source = `const { startEmbedded } = await import(${built("index")});\n${program}`;
  writeFileSync(join(cwd, "host.mjs"), source);
  const args = flags.includes("--input-type=module") ? ["--eval", source] : ["host.mjs"];
  const { stdout } = await runProgram(process.execPath, [...flags, ...args], {
    cwd,
    env: { ...process.env, ...env },
    timeout: DEADLINE_MS,
    killSignal: "SIGKILL",
  });
  return stdout;
}

/** Starts each kind of thread: for files, commits, scans, passwords and the audit log. */
const useThreads = (backend: string) => `
  await using server = await startEmbedded({
    backend: "${backend}", dataDir: "data", listenClientUrl: false,
    flags: { "audit-log": "audit.log", "bcrypt-cost": 4 },
  });
  await server.client.kv.put("key", "value");
  await server.client.maintenance.hashKv(0);
  await server.client.auth.userAdd("user", "password");`;

/** A directory whose `preload.cjs` appends a line to `runs` wherever it runs. */
function withPreload(): { readonly cwd: string; runs(): string } {
  const cwd = scratchDirectory("preloads");
  const where = 'require("node:worker_threads").isMainThread ? "process " : "thread "';
  writeFileSync(join(cwd, "preload.cjs"), `require("node:fs").appendFileSync("runs", ${where});`);
  writeFileSync(join(cwd, "preload.env"), "NODE_OPTIONS=--require ./preload.cjs");
  writeFileSync(join(cwd, "node.json"), '{ "nodeOptions": { "import": ["./preload.cjs"] } }');
  return { cwd, runs: () => readFileSync(join(cwd, "runs"), "utf8") };
}

const PRELOADING: readonly Omit<Host, "cwd">[] = [
  { flags: ["--import", "./preload.cjs"] },
  { flags: ["-r", "./preload.cjs", "--max-old-space-size=500"] },
  { env: { NODE_OPTIONS: '--import "./preload.cjs"' } },
  { flags: ["--env-file=preload.env"] },
  { flags: ["--experimental-config-file=node.json"] },
];

// One function starts the threads of all engines, so each way to preload needs only one of them.
test.each(PRELOADING.map((host, i) => [ENGINES[i % ENGINES.length]!, host] as const))(
  "on %s, the preload of %j runs once",
  async (engine, host) => {
    const { cwd, runs } = withPreload();
    await runHost(useThreads(engine), { cwd, ...host });
    expect(runs()).toBe("process ");
  },
);

test.each([
  { env: { NODE_OPTIONS: "--require ./preload.cjs" } },
  { flags: ["--require", "./preload.cjs", "--input-type=module"] },
])("the preload of %j runs in the threads of a user's engine, and in no child", async (host) => {
  const { cwd, runs } = withPreload();
  const example = readFileSync(
    new URL("../../examples/sqlite-engine.mjs", import.meta.url),
    "utf8",
  );
  // A child process looks for a package by its name.
  mkdirSync(join(cwd, "node_modules/mine"), { recursive: true });
  writeFileSync(join(cwd, "node_modules/mine/package.json"), '{ "exports": "./engine.mjs" }');
  const engine = example
    .replace('"kvorum/engine"', built("engine"))
    .replace(
      '"better-sqlite3"',
      JSON.stringify(createRequire(import.meta.url).resolve("better-sqlite3")),
    );
  writeFileSync(join(cwd, "node_modules/mine/engine.mjs"), engine);
  await runHost(useThreads("mine"), { cwd, ...host });
  expect(runs()).toMatch(/^process (thread ){1,2}$/);
});

/** Opening a pipe that has no writer takes a thread of the pool until `freePool`. */
const POOL = `
  import { open, openSync, readdirSync } from "node:fs";
  import { get } from "node:http";
  const fillPool = () => open("pipe", "r", () => {});
  const freePool = () => openSync("pipe", "w");`;

function runWithPool(program: string): Promise<string> {
  const cwd = scratchDirectory("busy-pool");
  execFileSync("mkfifo", ["pipe"], { cwd });
  return runHost(POOL + program, { cwd, env: { UV_THREADPOOL_SIZE: "1" } });
}

// LevelDB's library opens and commits in the pool, and has no other way.
test.each(takenInTurn(ENGINES.filter((engine) => engine !== "leveldb")))(
  "on %s, a member starts, cuts a segment, takes snapshots and stops while the pool is full",
  async (backend) => {
    const printed = await runWithPool(`
      fillPool();
      const options = { backend: "${backend}", dataDir: "data", flags: { "snapshot-count": 20 } };
      let server = await startEmbedded(options);
      for (let i = 0; i < 70; i++) await server.client.kv.put("key", Buffer.alloc(1e6, i));
      const headers = { "accept-encoding": "gzip" };
      const url = "http://" + server.endpoints[0] + "/metrics";
      const metrics = await new Promise((resolve) => get(url, { headers }, resolve));
      metrics.resume();
      ${backend === "rocksdb" ? "freePool();" : ""}
      await server.stop();
      server = await startEmbedded(options);
      const { kvs } = await server.client.kv.get("key");
      await server.stop();
      const segments = readdirSync("data/member/wal").filter((name) => name.endsWith(".wal"));
      console.log(kvs[0].value[0], segments.length, metrics.headers["content-encoding"]);
      ${backend === "rocksdb" ? "" : "freePool();"}`);
    expect(printed).toBe("69 2 gzip\n");
  },
);

test("on leveldb, writes gather in the write buffer while the pool is full", async () => {
  const printed = await runWithPool(`
    const flags = { "snapshot-count": 20 };
    await using server = await startEmbedded({ backend: "leveldb", dataDir: "data", flags });
    fillPool();
    for (let i = 0; i < 100; i++) await server.client.kv.put("key", Buffer.alloc(1e5, i));
    console.log((await server.client.kv.get("key")).kvs[0].value[0]);
    freePool();`);
  expect(printed).toBe("99\n");
});

test("a cluster elects a leader, and sends a snapshot to a member, while the pool is full", async () => {
  const urls = [await reserveUrl(), await reserveUrl(), await reserveUrl()];
  const printed = await runWithPool(`
    const urls = ${JSON.stringify(urls)}.map((url) => url.replace("127.0.0.1", "localhost"));
    const start = (i) => startEmbedded({
      dataDir: "data" + i, listenClientUrl: false,
      onLogLine: (line) => void (line.includes('"applied snapshot"') && console.log("snapshot")),
      flags: {
        name: "m" + i, "listen-peer-urls": ${JSON.stringify(urls)}[i],
        "initial-advertise-peer-urls": urls[i],
        "initial-cluster": urls.map((url, n) => "m" + n + "=" + url).join(),
        "snapshot-count": 5, "snapshot-catchup-entries": 3,
      },
    });
    const members = await Promise.all([0, 1, 2].map(start));
    fillPool();
    const stopped = Math.max(0, members.findIndex(({ isLeader }) => isLeader));
    await members[stopped].stop();
    const { client } = members[(stopped + 1) % 3];
    for (let i = 0; i < 100; i++) await client.kv.put("key", Buffer.alloc(1e5, i));
    members[stopped] = await start(stopped);
    console.log((await members[stopped].client.kv.get("key")).kvs[0].value[0]);
    for (const member of members) await member.stop();
    freePool();`);
  expect(printed).toBe("snapshot\n99\n");
});
