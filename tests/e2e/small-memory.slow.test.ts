import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { type DescMessage, ScalarType } from "@bufbuild/protobuf";
import { type JsonMethod, JsonMethods, REQUEST_LISTS, WireWriter } from "@kvorum/api";
import { Client, type Watcher } from "@kvorum/client";
import type { Method } from "@kvorum/grpc";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { createRoutes } from "../../packages/server/src/api/gateway/routes.ts";
import { type ServerProcess, type StartOptions, startKvorum } from "../support/processes.ts";
import { grpcFrame } from "../support/raw-grpc.ts";

/** No request ends a member that has the manual's settings for 256 MB. */

const SMALL = ["env", "NODE_OPTIONS=--max-old-space-size=64"];
/** A request may then take 65 s. These tests queue thousands at once, or send very long ones. */
const PATIENT = "--election-timeout=30000";
const TXN = "/etcdserverpb.KV/Txn";
const WATCH = "/etcdserverpb.Watch/Watch";

let node: ServerProcess;
let client: Client;
async function start(engine: string, { args = [], ...options }: StartOptions): Promise<void> {
  node = await startKvorum(engine, { ...options, args: [PATIENT, ...args] });
  client = new Client({ endpoints: [node.endpoint] });
}
beforeEach(() => start("lmdb", { through: SMALL, args: ["--enable-v2"] }));
afterEach(async () => {
  try {
    expect(node.log()).not.toContain("out of memory");
    await client.kv.put("alive", "");
  } finally {
    client.close();
    await node.stop("SIGKILL");
  }
});

const many = <Item>(count: number, make: (i: number) => Item): Item[] =>
  Array.from({ length: count }, (_, i) => make(i));

const writer = new WireWriter();
/** A length-delimited field. */
function field(number: number, ...parts: (string | Uint8Array)[]): Buffer {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
  writer.reset();
  writer.varint(number * 8 + 2);
  writer.varint(body.length);
  return Buffer.concat([writer.toBytes(), body]);
}

/** A transaction with `width ** depth` operations that keeps --max-txn-ops. */
function tree(width: number, depth: number, op: (key: string) => Buffer): Buffer {
  let next = 0;
  const level = (left: number): Buffer =>
    Buffer.concat(
      many(width, () =>
        field(2, left === 1 ? op((next++).toString(36)) : field(4, level(left - 1))),
      ),
    );
  return level(depth);
}

function session(): ClientHttp2Session {
  const opened = connect(`http://${node.endpoint}`, { maxSessionMemory: 1_000 });
  // The member is killed while the test's calls are still open.
  opened.on("error", () => {});
  onTestFinished(() => opened.destroy());
  return opened;
}

function open(on: ClientHttp2Session, path: string, message: Uint8Array): ClientHttp2Stream {
  const head = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
  // A reset also closes the stream, which is what the tests look at.
  return on
    .request(head)
    .on("error", () => {})
    .end(grpcFrame(message));
}

/** "served" at the first message, or else the text of the call's status. */
function call(on: ClientHttp2Session, path: string, message: Uint8Array): Promise<string> {
  return new Promise((resolve) => {
    const onStatus = (fields: Record<string, unknown>) => {
      if ("grpc-status" in fields) resolve(decodeURIComponent(String(fields["grpc-message"])));
    };
    open(on, path, message)
      .on("data", () => resolve("served"))
      .on("response", onStatus)
      .on("trailers", onStatus)
      .on("close", () => resolve("reset"));
  });
}

/** The first part of the response's body. */
async function post(path: string, body: string, method = "POST"): Promise<string> {
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const response = await fetch(`http://${node.endpoint}${path}`, { method, body, headers });
  for await (const part of response.body!) return Buffer.from(part).toString();
  return "";
}

async function overWebSocket(path: string, body: string): Promise<string> {
  const socket = new WebSocket(`ws://${node.endpoint}${path}`);
  await once(socket, "open");
  socket.send(body);
  const [message] = await once(socket, "message");
  socket.terminate();
  return String(message);
}

/** Every method of the schema, with its path in the JSON gateway if it has one. */
function allMethods(): (JsonMethod & { readonly url: string | undefined })[] {
  const schema = new JsonMethods();
  const folder = new URL("../../packages/api/proto/", import.meta.url);
  const methods = readdirSync(folder)
    .filter((name) => name !== "health.proto")
    .flatMap((name) => {
      const text = readFileSync(new URL(name, folder), "utf8");
      const prefix = /^package (.*);/m.exec(text)![1];
      return [...text.matchAll(/^service (\w+) \{(.*?)^\}/gms)].flatMap(([, service, body]) =>
        [...body!.matchAll(/^ *rpc (\w+)/gm)].map(([, rpc]) => `/${prefix}.${service}/${rpc}`),
      );
    })
    .map((path) => schema.method(path));
  const kindOf = ({ givesStream }: JsonMethod) => ({ kind: givesStream ? "stream" : "unary" });
  const routes = [
    ...createRoutes(new Map(methods.map((one) => [one.path, kindOf(one) as Method]))),
  ];
  return methods.map((one) => ({
    ...one,
    url: routes.find(([, { json }]) => json.path === one.path)?.[0],
  }));
}

interface Extreme {
  readonly isList: boolean;
  readonly bytes: Buffer;
  readonly json: string;
}

const LONG = "a".repeat(1_500_000);

/** For each field, a message in which it is as long or as repeated as a message's size allows. */
function* extremesOf(message: DescMessage, depth = 0): Generator<Extreme> {
  for (const { name, number, fieldKind, scalar, message: inner } of message.fields) {
    const json = (value: string) => `{"${name}":${fieldKind === "list" ? `[${value}]` : value}}`;
    const isText = scalar === ScalarType.STRING || scalar === ScalarType.BYTES;
    if (fieldKind === "list") {
      const item = inner ? "{}" : isText ? '""' : "1";
      const bytes =
        inner || isText ? Buffer.alloc(2e6, field(number)) : field(number, Buffer.alloc(2e6, 1));
      yield { isList: true, bytes, json: json(`${item},`.repeat(1e6) + item) };
    } else if (isText) yield { isList: false, bytes: field(number, LONG), json: json(`"${LONG}"`) };
    if (inner === undefined || depth === 2 || name === "failure") continue;
    for (const one of extremesOf(inner, depth + 1)) {
      yield { isList: one.isList, bytes: field(number, one.bytes), json: json(one.json) };
    }
  }
}

test("every RPC responds to its longest fields, and refuses its longest lists", async () => {
  const withLists = new Set<string>();
  for (const { path, input, url } of allMethods()) {
    // It is silent until there is a leader. The next test has its long names.
    if (path.endsWith("/Observe")) continue;
    for (const { isList, bytes, json } of extremesOf(input)) {
      const on = session();
      const outcomes = [await call(on, path, bytes)];
      on.destroy();
      // A second campaign would wait for the first.
      if (url !== undefined && !path.endsWith("/Campaign")) outcomes.push(await post(url, json));
      expect(outcomes, path).not.toContain("reset");
      if (path.endsWith("/Campaign")) await client.kv.delete("/", { prefix: true });
      if (!isList) continue;
      withLists.add(path);
      outcomes.push(await overWebSocket(url!, json));
      for (const outcome of outcomes)
        expect(outcome, path).toMatch(/too many op|request is too large/);
    }
  }
  expect([...withLists].sort()).toEqual(Object.keys(REQUEST_LISTS).sort());
}, 360_000);

test.each([
  { path: WATCH, count: 15_000, message: field(1, field(1, "k")) },
  { path: "/grpc.health.v1.Health/Watch", count: 18_000, message: Buffer.alloc(0) },
  { path: "/v3electionpb.Election/Observe", count: 4_500, message: field(1, "e") },
  { path: "/v3electionpb.Election/Observe", count: 8, message: field(1, LONG) },
  { path: "/v3lockpb.Lock/Lock", count: 4_500, message: field(1, "l") },
])("some of $count calls of $path are refused, and other clients are served", async (given) => {
  // The client's nghttp2 ends a session that has 5,000 unsent frames.
  const sessions = many(Math.ceil(given.count / 2_000), session);
  const outcomes = many(given.count, (i) =>
    call(sessions[i % sessions.length]!, given.path, given.message),
  );
  await Promise.any(
    outcomes.map(async (outcome) => expect(await outcome).toMatch(/no memory for/)),
  );
  await client.kv.put("other", "");
});

test("watch streams that all open before the first asks for its watch leave enough heap", async () => {
  const head = { ":method": "POST", ":path": WATCH, "content-type": "application/grpc" };
  const streams: ClientHttp2Stream[] = [];
  for (const on of many(8, session)) {
    streams.push(...many(2_000, () => on.request(head).on("error", () => {})));
    // Its response shows that the member has admitted or refused the streams before it.
    await call(on, "/etcdserverpb.KV/Range", field(1, "k"));
    await call(on, "/etcdserverpb.KV/Range", field(1, "k"));
  }
  const admitted = streams.filter(({ closed, endAfterHeaders }) => !closed && !endAfterHeaders);
  expect(admitted.length).toBeGreaterThan(9_000);
  const responses = await Promise.all(
    admitted.map(async (stream, i) => {
      stream.write(grpcFrame(field(1, field(1, `k${i}`))));
      return String(await Promise.race([once(stream, "data"), once(stream, "close")]));
    }),
  );
  expect(responses).not.toContain("");
  expect(responses.some((one) => one.includes("no memory for more watches"))).toBe(true);
});

test("2,100 clients with a watch each are served, and probes also beyond the limit", async () => {
  await client.kv.put("connected", "");
  const watch = () => call(session(), WATCH, field(1, field(1, "k")));
  let served = 0;
  for (let asked = 0; served === asked; asked += 100) {
    served += (await Promise.all(many(100, watch))).filter((one) => one === "served").length;
  }
  expect(served).toBeGreaterThan(2_100);
  await Promise.all(many(20, watch));
  await expect.poll(() => node.log()).toContain("clients have used up their part of the memory");
  for (const path of ["livez", "metrics"]) {
    expect((await fetch(`http://${node.endpoint}/${path}`)).status).toBe(200);
  }
});

test("one stream can't have more watches than fit, and a cancelled one makes room", async () => {
  const create = (i: number) => grpcFrame(field(1, field(1, `${i}${LONG}`)));
  const head = { ":method": "POST", ":path": WATCH, "content-type": "application/grpc" };
  const stream = session()
    .request(head)
    .on("error", () => {});
  const ask = async (frame: Buffer) => {
    stream.write(frame);
    return String((await once(stream, "data"))[0]);
  };
  const refused: boolean[] = [];
  for (let i = 0; i < 23; i++)
    refused.push(/no memory for more watches/.test(await ask(create(i))));
  expect(refused.indexOf(true)).toBe(22);
  await ask(grpcFrame(field(2)));
  expect(await ask(create(23))).not.toMatch(/no memory/);
});

test("one user's leak of watches and leases leaves another's locks and watches alone", async () => {
  for (const name of ["root", "leaker"]) {
    await client.auth.userAdd(name, "secret");
    await client.auth.userGrantRole(name, "root");
  }
  await client.auth.enable();
  const as = (username: string) =>
    new Client({ endpoints: [node.endpoint], auth: { username, password: "secret" } });
  client.close();
  client = as("root");
  const leaker = as("leaker");
  onTestFinished(() => leaker.close());
  const firstOf = (watcher: Watcher) => watcher[Symbol.asyncIterator]().next();
  const leaked = many(23, (i) => firstOf(leaker.watch(`${i}${LONG}`)));
  await expect(Promise.all(leaked)).rejects.toThrow("no memory for more watches");
  await expect(async () => {
    for (let i = 0; i < 100; i++) await Promise.all(many(200, () => leaker.lease.grant(600)));
  }).rejects.toThrow("too many leases");

  await (await client.lock("l")).unlock();
  const { value } = await firstOf(client.watch("l", { prefix: true, startRevision: 1 }));
  expect(value?.events[0]?.kv?.key).toBeDefined();
  await expect.poll(() => node.log()).toMatch(/"refusing":"leases","largest-client":"leaker"/);
});

test("a transaction is limited by its total, but one that is in the WAL applies", async () => {
  const deletion = (key: string) => field(3, field(1, key));
  const huge = tree(19, 4, deletion);
  expect(await call(session(), TXN, tree(24, 3, deletion))).toBe("served");
  expect(await call(session(), TXN, huge)).toMatch(/too many operations/);

  client.close();
  await node.stop("SIGKILL");
  // This engine replays its whole WAL at each start.
  await start("memory", {});
  await client.kv.put("0", "is deleted");
  expect(await call(session(), TXN, huge)).toBe("served");
  client.close();
  await node.stop("SIGKILL");
  await start("memory", { dataDir: node.dataDir, through: SMALL });
  expect((await client.kv.get("0")).count).toBe(0);
});

test("clients that read nothing don't keep a list from another one", async () => {
  for (let i = 0; i < 20; i++) await client.kv.put(`k${i}`, Buffer.alloc(1e6, i));
  const all = Buffer.concat([field(1, "k"), field(2, "l")]);
  const snapshots = many(3, () => open(session(), "/etcdserverpb.Maintenance/Snapshot", all));
  const heads = await Promise.all(snapshots.map((stream) => once(stream, "response")));
  expect(heads.flatMap(([head]) => head["grpc-status"] ?? [])).toEqual(["8"]);

  const stalled = many(100, () => open(session(), "/etcdserverpb.KV/Range", all));
  // A paused stream emits "close" only once it is read.
  await expect.poll(() => stalled.some(({ closed }) => closed)).toBe(true);
  expect(await call(session(), "/etcdserverpb.KV/Range", all)).toBe("served");
});

test("roles and v2 keys can't fill the heap, and can still be deleted", async () => {
  const name = (i: number) => `${i}`.padEnd(30_000, "r");
  await Promise.all(many(130, (i) => client.auth.roleAdd(name(i))));
  await expect(async () => {
    for (let i = 130; i < 200; i++) await client.auth.roleAdd(name(i));
  }).rejects.toThrow("users and roles fill");
  for (const i of [0, 1]) await client.auth.roleDelete(name(i));
  await client.auth.roleAdd("short");

  const form = `value=${"v".repeat(400_000)}`;
  let outcome = "";
  for (let i = 0; i < 22; i++) outcome = await post(`/v2/keys/${i}`, form, "PUT");
  expect(outcome).toMatch(/the v2 keys fill/);
  expect(await post("/v2/keys/0", "", "DELETE")).toMatch(/"action":"delete"/);
  expect(await post("/v2/keys/short", "value=1", "PUT")).toMatch(/"action":"set"/);
});
