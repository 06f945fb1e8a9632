import { once } from "node:events";
import { connect } from "node:http2";
import { fileURLToPath } from "node:url";
import { reservePort, spawnProgram } from "@kvorum/base/testing";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { SIGNAL_ECHO_MS } from "../../packages/base/src/node/signals.ts";
import { launchKvorum, type ServerProcess, startKvorum } from "../support/processes.ts";
import { deleteRange, kv, put, Rpc, range } from "../support/rpc.ts";
import { takenInTurn } from "../support/turns.ts";

/** What a node does on SIGTERM and SIGINT, and what it says meanwhile. */

const PENDING = 200;
const TOO_LATE = "the machine was too busy to send the second signal while it counts as an echo";

let nodes: ServerProcess[] = [];
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop("SIGKILL")));
  nodes = [];
  vi.unstubAllEnvs();
});

async function start(engine: string, dataDir?: string): Promise<ServerProcess> {
  const node = await startKvorum(engine, {
    args: ["--log-level", "info"],
    ...(dataDir === undefined ? {} : { dataDir }),
  });
  nodes.push(node);
  return node;
}

/**
 * The lines of a log as objects. Every line of it is one. On a busy machine a member also counts the
 * warnings of slow requests that it has left out, even after its last line; those counts are dropped.
 */
function lines(node: ServerProcess): Record<string, unknown>[] {
  return node
    .log()
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line))
    .filter((line) => !/took too long|request stats/.test(line["repeated message"] ?? ""));
}

const messages = (node: ServerProcess) => lines(node).map(({ msg }) => msg);

describe.each(takenInTurn(["lmdb", "leveldb", "sqlite", "memory"]))("on %s", (engine) => {
  test.each([
    ["SIGTERM", "terminated"],
    ["SIGINT", "interrupt"],
  ] as const)("%s ends a node gracefully, and then by itself", async (signal, goName) => {
    const node = await start(engine);
    const rpc = new Rpc(node.endpoint);
    const acknowledged: number[] = [];
    const pending = Array.from({ length: PENDING }, (_, i) =>
      rpc.call(kv.put, put({ key: Buffer.from(`k${i}`), value: Buffer.from(`${i}`) })).then(
        () => acknowledged.push(i),
        (error: { code: number }) => expect(error.code).toBe(14),
      ),
    );
    await Promise.race(pending);
    node.process.kill(signal);
    await Promise.all(pending);
    expect(await node.exited).toBe(null);
    expect(node.process.signalCode).toBe(signal);
    rpc.close();

    const stopping = lines(node).find(({ msg }) => msg === "received signal; shutting down");
    expect(stopping).toMatchObject({ level: "info", signal: goName });
    expect(messages(node)).toEqual(expect.arrayContaining(["closing etcd server"]));
    expect(messages(node).at(-1)).toBe("closed etcd server");
    expect(node.log()).not.toContain('"fatal"');

    const again = await start(engine, node.dataDir);
    const client = new Rpc(again.endpoint);
    const all = range({ key: Buffer.from("k"), rangeEnd: Buffer.from("l") });
    const { kvs } = await client.call(kv.range, all);
    client.close();
    const found = new Map(kvs.map((item) => [String(item.key), String(item.value)]));
    for (const i of acknowledged) expect(found.get(`k${i}`)).toBe(`${i}`);
    expect(acknowledged.length).toBeGreaterThan(0);
  });
});

test.for<[string, string, number, boolean]>([
  ["ends a node at once", "", 0, false],
  ["under npm is ignored at first", "start", 0, true],
  ["under npm counts later", "start", 1_000, false],
])("a second signal %s", async ([, script, delayMs, isGraceful], { skip }) => {
  vi.stubEnv("npm_lifecycle_event", script);
  const node = await start("memory");
  // A request whose end never comes holds up the graceful stop.
  const session = connect(`http://${node.endpoint}`);
  session.on("error", () => {});
  const request = session.request(
    { ":method": "POST", ":path": "/etcdserverpb.KV/Put", "content-type": "application/grpc" },
    { endStream: false },
  );
  request.on("error", () => {});
  await new Promise((resolve) => request.write(Buffer.from([0]), resolve));
  const rpc = new Rpc(node.endpoint);
  await rpc.call(kv.range, range({ key: Buffer.from("k") }));
  const firstSentAt = performance.now();
  node.process.kill("SIGTERM");
  while (!node.log().includes("closing etcd server")) {
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  await new Promise((resolve) => setTimeout(resolve, delayMs));
  node.process.kill("SIGTERM");
  if (isGraceful) {
    session.destroy();
    skip(performance.now() - firstSentAt >= SIGNAL_ECHO_MS, TOO_LATE);
  }
  expect(await node.exited).toBe(null);
  expect(node.process.signalCode).toBe("SIGTERM");
  expect(messages(node).includes("closed etcd server")).toBe(isGraceful);
  session.destroy();
  rpc.close();
});

test("kvorumctl releases its lock although npx doubles Ctrl-C", async ({ skip }) => {
  vi.stubEnv("npm_lifecycle_event", "npx");
  const node = await start("memory");
  const command = fileURLToPath(new URL("../../dist/bin/kvorumctl.cjs", import.meta.url));
  const holder = spawnProgram(process.execPath, [
    command,
    "--endpoints",
    node.endpoint,
    "lock",
    "a",
  ]);
  onTestFinished(() => void holder.kill("SIGKILL"));
  const exited = once(holder, "exit");
  await once(holder.stdout, "data");
  // Keeps the release from ending before the second signal.
  node.process.kill("SIGSTOP");
  const firstSentAt = performance.now();
  holder.kill("SIGINT");
  await new Promise((resolve) => setTimeout(resolve, 50));
  holder.kill("SIGINT");
  node.process.kill("SIGCONT");
  skip(performance.now() - firstSentAt >= SIGNAL_ECHO_MS, TOO_LATE);
  expect(await exited).toEqual([0, null]);
});

test("a signal ends a node that still waits for the other members", async () => {
  const peer = `http://127.0.0.1:${await reservePort()}`;
  const node = await launchKvorum("memory", {
    args: [
      ...["--log-level", "info", "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer],
      ...["--initial-cluster", `default=${peer},absent=http://127.0.0.1:${await reservePort()}`],
    ],
  });
  nodes.push(node);
  const waits = "became pre-candidate";
  await expect.poll(() => node.log().includes(waits)).toBe(true);
  node.process.kill("SIGTERM");
  expect(await node.exited).toBe(null);
  expect(node.process.signalCode).toBe("SIGTERM");
  expect(messages(node).at(-1)).toBe("received signal; shutting down");
});

test("a request that comes while a node stops is served or refused, never dropped", async () => {
  const node = await start("memory");
  const rpc = new Rpc(node.endpoint);
  node.process.kill("SIGTERM");
  const outcomes = await Promise.all(
    Array.from({ length: 50 }, () =>
      rpc.call(kv.deleteRange, deleteRange({ key: Buffer.from("k") })).then(
        () => 0,
        (error: { code: number }) => error.code,
      ),
    ),
  );
  for (const code of outcomes) expect([0, 14]).toContain(code);
  expect(await node.exited).toBe(null);
  rpc.close();
});

test("the log tells as etcd's when a node serves, one JSON object a line", async () => {
  const node = await start("memory");
  const expected = [
    "published local member to cluster through raft",
    "ready to serve client requests",
    "serving client traffic insecurely; this is strongly discouraged!",
  ];
  for (const message of expected) expect(messages(node)).toContain(message);
  const order = expected.map((message) => messages(node).indexOf(message));
  expect(order).toEqual([...order].sort((a, b) => a - b));
  for (const line of lines(node)) {
    expect(line.level).toMatch(/^(debug|info|warn|error|fatal)$/);
    expect(line.ts).toMatch(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/);
    expect(line.caller).toMatch(/^\S+\/\S+\.ts:\d+$/);
    expect(typeof line.msg).toBe("string");
  }
  const serving = lines(node).find(({ msg }) => msg === expected[2]);
  expect(serving).toMatchObject({ traffic: "grpc+http", address: node.endpoint });

  await node.stop();
  const begin = ["configuring peer listeners", "starting an etcd server", "starting local member"];
  for (const message of begin) expect(messages(node)).toContain(message);
  const warnings = lines(node).filter(({ level }) => level !== "info" && level !== "debug");
  // As etcd's; a machine under load may add that something was slow.
  const known = /^it isn't recommended to use default/;
  const slow = /took too long|request stats|slow fdatasync|wait long to be applied/;
  const others = warnings.map(({ msg }) => String(msg)).filter((msg) => !slow.test(msg));
  expect(others.filter((msg) => !known.test(msg))).toEqual([]);
  expect(others.length).toBeGreaterThan(0);
});
