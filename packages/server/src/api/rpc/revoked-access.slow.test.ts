import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Client, credentials } from "@grpc/grpc-js";
import { apiError, etcdserverpb } from "@kvorum/api";
import { scratchDirectory } from "@kvorum/base/testing";
import { Store } from "@kvorum/mvcc";
import {
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from "vitest";
import { type EmbeddedServer, startEmbedded } from "../../embed.ts";
import { ReadIndexQueue } from "../../replication/consensus/read-index.ts";
import { openWebSocket } from "../gateway/testing/open-websocket.ts";
import { ChunkSender } from "./kv/chunk-sender.ts";
import { Pace } from "./response/pace.ts";

/** What becomes of running calls and of tokens when users and roles change. */

const DENIED = "etcdserver: permission denied";
const CANCELED = {
  result: {
    canceled: true,
    cancel_reason: `rpc error: code = PermissionDenied desc = ${DENIED}`,
  },
};

let server: EmbeddedServer;
let root: string | undefined;

afterEach(() => vi.restoreAllMocks());

async function ask(path: string, request: object, token = root) {
  const headers: Record<string, string> = token === undefined ? {} : { authorization: token };
  const init = { method: "POST", body: JSON.stringify(request), headers };
  const response = await fetch(`http://${server.endpoints[0]}/v3/${path}`, init);
  return (await response.json()) as {
    token?: string;
    message?: string;
    users?: string[];
    roles?: string[];
  };
}

const logIn = async (name: string, password = "pw") =>
  (await ask("auth/authenticate", { name, password })).token!;

/** Makes a request as root, with a token of the present auth revision. */
async function asRoot(path: string, request: object = {}): Promise<void> {
  root = await logIn("root");
  expect(await ask(path, request)).not.toHaveProperty("message");
}

const prefix = (name: string) => ({ key: btoa(`${name}/`), range_end: btoa(`${name}0`) });
const put = (key: string) => asRoot("kv/put", { key: btoa(key), value: btoa("secret") });

async function open(path: string, request: object, token?: string) {
  const protocols = token === undefined ? [] : ["Bearer", token];
  const stream = await openWebSocket(`ws://${server.endpoints[0]}/v3/${path}`, { protocols });
  onTestFinished(() => stream.socket.terminate());
  stream.send(request);
  return stream;
}

async function watch(name: string, token?: string) {
  const stream = await open("watch", { create_request: prefix(name) }, token);
  expect(await stream.next()).not.toHaveProperty("result.canceled");
  return stream;
}

/** Starts the member of a group of tests. @returns what stops it */
async function start(kind: string): Promise<() => Promise<void>> {
  const directory = scratchDirectory("revoked");
  writeFileSync(join(directory, "key"), "k".repeat(32));
  const jwt = `jwt,sign-method=HS256,priv-key=${join(directory, "key")}`;
  const flags = { "bcrypt-cost": "4", "auth-token": kind === "jwt" ? jwt : "simple" };
  server = await startEmbedded({ backend: "memory", flags });
  return () => server.stop();
}

/** Makes a request while authentication is off. */
async function arrange(path: string, request: object): Promise<void> {
  expect(await ask(path, request)).not.toHaveProperty("message");
}

/** Turns authentication off, and removes all keys, users and roles. */
async function clear(): Promise<void> {
  const token = (await logIn("root")) ?? (await logIn("root", "new"));
  await ask("auth/disable", {}, token);
  root = undefined;
  await arrange("kv/deleterange", { key: btoa("\0"), range_end: btoa("\0") });
  for (const name of (await ask("auth/user/list", {})).users ?? []) {
    await arrange("auth/user/delete", { name });
  }
  for (const role of (await ask("auth/role/list", {})).roles ?? []) {
    await arrange("auth/role/delete", { role });
  }
}

/** Authentication is off, and ann may read a/ and b/, by a role for each. */
async function setUp(): Promise<void> {
  await clear();
  for (const name of ["root", "ann"]) await arrange("auth/user/add", { name, password: "pw" });
  await arrange("auth/user/grant", { user: "root", role: "root" });
  for (const name of ["a", "b"]) {
    await arrange("auth/role/add", { name });
    await arrange("auth/role/grant", { name, perm: { permType: "READ", ...prefix(name) } });
    await arrange("auth/user/grant", { user: "ann", role: name });
  }
}

const LOSSES: [path: string, request: object][] = [
  ["user/delete", { name: "ann" }],
  ["user/revoke", { name: "ann", role: "a" }],
  ["role/delete", { role: "a" }],
  ["role/revoke", { role: "a", ...prefix("a") }],
  ["role/grant", { name: "a", perm: { permType: "WRITE", ...prefix("a") } }],
];

describe.each(["simple", "jwt"])("with %s tokens", (kind) => {
  let ann: string;
  beforeAll(() => start(kind));
  beforeEach(async () => {
    await setUp();
    await asRoot("auth/enable");
    await put("a/leader");
    ann = await logIn("ann");
  });

  test.each(LOSSES)("%s ends a watch and an observer", async (path, request) => {
    const watching = await watch("a", ann);
    const observing = await open("election/observe", { name: btoa("a") }, ann);
    await observing.next();
    await asRoot("auth/role/add", { name: "unrelated" });
    await put("a/leader");
    expect(await watching.next()).toHaveProperty("result.events");
    expect(await observing.next()).toHaveProperty("result.kv");
    await asRoot(`auth/${path}`, request);
    await put("a/leader");
    expect(await watching.next()).toMatchObject(CANCELED);
    expect(await observing.next()).toMatchObject({ error: { message: DENIED } });
  });

  test("other watches of the stream run on", async () => {
    const stream = await watch("a", ann);
    stream.send({ create_request: prefix("b") });
    await stream.next();
    await asRoot("auth/user/revoke", { name: "ann", role: "a" });
    for (const key of ["a/1", "b/1"]) await put(key);
    expect(await stream.next()).toMatchObject(CANCELED);
    const events = [{ kv: { key: btoa("b/1") } }];
    expect(await stream.next()).toMatchObject({ result: { watch_id: "1", events } });
  });

  test("a new password ends the watches of the old one, to be resumed after a login", async () => {
    const stream = await watch("a", ann);
    await asRoot("auth/user/changepw", { name: "ann", password: "new" });
    await put("a/1");
    expect(await stream.next()).toMatchObject({ result: { watch_id: "-1" } });
    expect(await stream.next()).toMatchObject({ error: { code: 14 } });
  });

  test("a token administers until its user has a new password, or is deleted", async () => {
    await asRoot("auth/user/grant", { user: "ann", role: "root" });
    const requests: [string, object][] = [
      ["auth/user/list", {}],
      ["maintenance/hash", {}],
      ["cluster/member/list", {}],
      ["lease/grant", { TTL: 60 }],
    ];
    const refusals = (token: string) =>
      Promise.all(requests.map(async ([path, body]) => (await ask(path, body, token)).message));
    const text = kind === "jwt" ? "revision of auth store is old" : "invalid auth token";
    const refused = requests.map(() => `etcdserver: ${text}`);
    expect(await refusals(ann)).toEqual(requests.map(() => undefined));
    await asRoot("auth/user/changepw", { name: "ann", password: "new" });
    expect(await refusals(ann)).toEqual(refused);
    const second = await logIn("ann", "new");
    await asRoot("auth/user/delete", { name: "ann" });
    expect(await refusals(second)).toEqual(refused);
    await asRoot("auth/user/add", { name: "ann", password: "new" });
    await asRoot("auth/user/grant", { user: "ann", role: "root" });
    expect(await refusals(second)).toEqual(refused);
  });
});

describe("a call that waits", () => {
  beforeAll(() => start("simple"));
  beforeEach(setUp);

  /** Runs `change` while the next call waits for its member to catch up. */
  function whileCatchingUp(change: () => Promise<void>): void {
    const { wait } = ReadIndexQueue.prototype;
    const spy = vi.spyOn(ReadIndexQueue.prototype, "wait");
    spy.mockImplementation(async function (this: ReadIndexQueue, owner) {
      // The member's own periodic read is no call.
      if (owner.isProbe !== true) {
        spy.mockRestore();
        await change();
      }
      wait.call(this, owner);
    });
  }

  test("for events from before auth enable is denied", async () => {
    await put("a/leader");
    const watching = await watch("a");
    const observing = await open("election/observe", { name: btoa("a") });
    await observing.next();
    await asRoot("auth/enable");
    await put("a/leader");
    expect(await watching.next()).toMatchObject(CANCELED);
    expect(await observing.next()).toMatchObject({ error: { message: DENIED } });
  });

  test("for its client to read a snapshot ends when the role root is revoked", async () => {
    await asRoot("auth/user/grant", { user: "ann", role: "root" });
    await asRoot("auth/enable");
    const value = btoa("v".repeat(1_000_000));
    for (const key of "abcd") await asRoot("kv/put", { key: btoa(key), value });
    const { drained } = Pace.prototype;
    vi.spyOn(Pace.prototype, "drained").mockImplementationOnce(async function (this: Pace) {
      const waited = drained.call(this);
      await asRoot("auth/user/revoke", { name: "ann", role: "root" });
      await waited;
    });
    const stream = await open("maintenance/snapshot", {}, await logIn("ann"));
    let last = "";
    stream.socket.on("message", (data) => {
      last = String(data);
    });
    await stream.closed;
    expect(last).toContain(DENIED);
  });

  test("to stream a range is denied by auth enable", async () => {
    const { run } = ChunkSender.prototype;
    vi.spyOn(ChunkSender.prototype, "run").mockImplementationOnce(async function (
      this: ChunkSender,
    ) {
      const isComplete = await run.call(this);
      await asRoot("auth/enable");
      return isComplete;
    });
    const client = new Client(server.endpoints[0]!, credentials.createInsecure());
    onTestFinished(() => client.close());
    const { RangeRequest } = etcdserverpb;
    const request = RangeRequest.encode(RangeRequest.fromPartial({ key: Buffer.from("a") }));
    const path = "/etcdserverpb.KV/RangeStream";
    const same = (bytes: Buffer) => bytes;
    const stream = client.makeServerStreamRequest(path, same, same, Buffer.from(request.finish()));
    await expect(stream.toArray()).rejects.toThrow(DENIED);
  });

  test("to count keys tells nothing that was written after auth enable", async () => {
    const { visitKeySizes } = Store.prototype;
    vi.spyOn(Store.prototype, "visitKeySizes").mockImplementationOnce(async function (
      this: Store,
      ...asked
    ) {
      await asRoot("auth/enable");
      await put("a/1");
      return visitKeySizes.apply(this, asked);
    });
    expect((await ask("diagnostics/usage", {})).message).toBe("etcdserver: user name is empty");
  });

  const ADMINISTRATION: [string, object][] = [
    ["maintenance/defragment", {}],
    ["kv/compaction", { revision: 1 }],
    ["maintenance/alarm", { action: "ACTIVATE", alarm: "NOSPACE", memberID: 1 }],
    ["maintenance/downgrade", { action: "ENABLE", version: "3.6" }],
    ["maintenance/transfer-leadership", { targetID: 1 }],
    ["cluster/member/add", { peerURLs: ["http://127.0.0.1:1"], isLearner: true }],
    ["cluster/member/promote", { ID: 1 }],
    ["cluster/member/remove", { ID: 1 }],
    ["cluster/member/update", { ID: 1, peerURLs: ["http://127.0.0.1:1"] }],
  ];

  test.each(ADMINISTRATION)("to learn of auth enable refuses %s by nobody", async (path, body) => {
    whileCatchingUp(() => asRoot("auth/enable"));
    expect((await ask(path, body)).message).toBe("etcdserver: user name is empty");
  });

  test("to learn of auth enable sends no snapshot to nobody", async () => {
    whileCatchingUp(() => asRoot("auth/enable"));
    expect(JSON.stringify(await ask("maintenance/snapshot", {}))).toContain(DENIED);
  });

  test("in vain for its member to catch up still defragments", async () => {
    const wait = vi.spyOn(ReadIndexQueue.prototype, "wait");
    wait.mockImplementation((owner) => owner.failed(apiError("timeout")));
    expect(await ask("maintenance/defragment", {})).not.toHaveProperty("message");
  });

  test.each([["auth/user/grant", { user: "ann", role: "root" }], ...ADMINISTRATION])(
    "for its member to catch up refuses %s with a token that has ended",
    async (path, request) => {
      await asRoot("auth/enable");
      const old = await logIn("root");
      whileCatchingUp(() => asRoot("auth/user/changepw", { name: "root", password: "new" }));
      expect((await ask(path, request, old)).message).toBe("etcdserver: invalid auth token");
    },
  );

  test.each([
    ["maintenance/alarm", { action: "GET" }],
    ["maintenance/status", {}],
    ["maintenance/hash", {}],
  ])("%s doesn't wait for its member to catch up", async (path, request) => {
    await asRoot("auth/enable");
    root = await logIn("root");
    const wait = vi.spyOn(ReadIndexQueue.prototype, "wait");
    expect(await ask(path, request)).not.toHaveProperty("message");
    // The member's own periodic read may fall into the same moment.
    expect(wait.mock.calls.filter(([{ isProbe }]) => isProbe !== true)).toEqual([]);
  });
});
