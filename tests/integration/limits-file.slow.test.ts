// --limits-file on an embedded member, through each kind of client.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { Client, compare, op } from "@kvorum/client";
import { type EmbedOptions, startEmbedded } from "@kvorum/server";
import { expect, onTestFinished, test } from "vitest";
import { DEADLINE_MS } from "../support/deadline.ts";
import { limitsFile, seriesOf } from "../support/limits-file.ts";
import { ctlAt } from "../support/on-call.ts";
import { election, kv, lease, lock, put, Rpc, range } from "../support/rpc.ts";

const PATIENT = { timeout: DEADLINE_MS };
const TOO_MANY = "etcdserver: too many requests";

async function start(limits: string, flags: EmbedOptions["flags"] = {}) {
  const file = limitsFile(limits);
  const log: string[] = [];
  const server = await startEmbedded({
    backend: "memory",
    onLogLine: (line) => log.push(line),
    flags: { "limits-file": file.path, "enable-v2": true, "bcrypt-cost": 4, ...flags },
  });
  const endpoint = server.endpoints[0]!;
  const rpc = new Rpc(endpoint);
  onTestFinished(() => {
    rpc.close();
    return server.stop();
  });
  const http = async (method: string, path: string, body?: string | URLSearchParams) => {
    const response = await fetch(`http://${endpoint}${path}`, { method, ...(body && { body }) });
    return response.ok ? "ok" : response.text();
  };
  return {
    server,
    file,
    log,
    rpc,
    http,
    client: server.client,
    series: (name: string) => seriesOf(endpoint, name),
    json: (path: string, body: object) => http("POST", `/v3/${path}`, JSON.stringify(body)),
    v2Put: (key: string) => http("PUT", `/v2/keys${key}`, new URLSearchParams({ value: "v" })),
  };
}

/** "ok", or the error's text. */
const outcome = (call: Promise<unknown>) => call.then(() => "ok", String);
const bytes = (text: string) => Buffer.from(text);

async function liveBytes(client: Client, prefix: string): Promise<number> {
  return (await client.diagnostics.usage({ prefix: bytes(prefix) })).total!.liveBytes;
}

test("a full prefix refuses every kind of client, and nothing else", async () => {
  const limits = "prefixes:\n  /a/: { keys: 1 }\n  /v2/keys/a/: { keys: 1 }";
  const { client, rpc, json, v2Put, series, server } = await start(limits);
  await client.kv.put("/a/1", "v");
  const text = "has a limit of 1 keys: 1 are in use, and this write adds 1";
  const refusal = { code: 8, details: expect.stringContaining(`the prefix "/a/" ${text}`) };
  const [key, name] = [bytes("/a/2"), bytes("/a/name")];
  await expect(rpc.call(kv.put, put({ key, value: key }))).rejects.toMatchObject(refusal);
  await expect(rpc.call(lock.lock, { name, lease: 0n })).rejects.toMatchObject(refusal);
  const campaign = rpc.call(election.campaign, { name, lease: 0n, value: key });
  await expect(campaign).rejects.toMatchObject(refusal);
  await expect(client.kv.put(key, "")).rejects.toMatchObject({ code: "RESOURCE_EXHAUSTED" });
  expect(await json("kv/put", { key: key.toString("base64") })).toContain(text);
  expect(await v2Put("/a/1")).toBe("ok");
  // These share transactions, and each gets its own outcome.
  const keys = Array.from({ length: 12 }, (_, i) => (i % 2 === 0 ? `/a/${i + 2}` : `/b/${i}`));
  const outcomes = await Promise.all(keys.map(v2Put));
  expect(outcomes).toEqual(
    keys.map((_, i) => (i % 2 === 0 ? expect.stringContaining(text) : "ok")),
  );
  await client.kv.put("/a", "beside the prefix");
  await client.kv.put("/a/1", "a longer value adds no key");
  expect(await series('kvorum_limit_refusals_total{prefix="/a/",limit="keys"}')).toBe(5);
  expect(await server.health()).toEqual({ isHealthy: true, reason: "" });
});

test("what adds nothing passes above the limit, and a transaction is judged whole", async () => {
  const { client, file, series, v2Put, http } = await start("");
  const { ID } = await client.lease.grant(600);
  for (const key of ["/a/1", "/a/2", "/a/3"]) await client.kv.put(key, "x".repeat(100));
  await v2Put("/old");
  file.write("prefixes:\n  /a/: { bytes: 200 }\n  /v2/: { keys: 0 }");
  const used = () => series('kvorum_limit_used{prefix="/a/",limit="bytes"}');
  await expect.poll(used, PATIENT).toBe(await liveBytes(client, "/a/"));
  const txn = (
    success: readonly ReturnType<typeof op.put | typeof op.delete>[],
    failure = [op.put("/b", "")],
  ) => outcome(client.kv.txn({ compare: [compare.version("/none", "=", 0)], success, failure }));
  const full = expect.stringContaining("has a limit of 200 bytes");
  expect(await txn([op.put("/a/1", "y".repeat(100), { lease: ID })])).toBe("ok");
  expect(await txn([op.put("/a/1", "y".repeat(200), { lease: ID })])).toEqual(full);
  expect(await txn([op.put("/c", "")], [op.put("/a/4", "")])).toEqual(full);
  expect((await client.kv.get("/c")).count).toBe(0);
  expect(await txn([op.put("/a/2", "x".repeat(80)), op.put("/a/3", "x".repeat(120))])).toBe("ok");
  const twice = [op.delete("/a/2"), op.delete("/a/2"), op.put("/a/4", "x".repeat(110))];
  expect(await txn(twice)).toEqual(full);
  // If several transactions need the same deletion, only one gets its space.
  const renames = ["5", "6", "7"].map((to) =>
    txn([op.delete("/a/3"), op.put(`/a/${to}`, "x".repeat(120))]),
  );
  expect(await Promise.all(renames)).toEqual(["ok", full, full]);
  expect(await txn([op.delete("/a/", { prefix: true })])).toBe("ok");
  expect(await used()).toBe(0);
  expect(await v2Put("/new")).toContain("has a limit of 0 keys");
  expect(await http("DELETE", "/v2/keys/old")).toBe("ok");
});

test.each([
  ["prefixes:\n  /v2/: { bytes: 100kB }", {}],
  ["prefixes:\n  /: { keys: 10 }", {}],
  ["", { "quota-backend-bytes": 2_000_000 }],
])("past changes of the v2 API fill neither %j nor %j", async (limits, flags) => {
  const { client, http } = await start(limits, flags);
  const body = new URLSearchParams({ value: "x".repeat(10_000) });
  for (let i = 0; i < 12; i++) expect(await http("PUT", "/v2/keys/k", body)).toBe("ok");
  expect(await liveBytes(client, "/v2/events/")).toBeLessThan(125_000);
  expect(await http("GET", "/v2/keys/k?wait=true&waitIndex=1")).toBe("ok");
});

test("under a full prefix, existing keys may grow a little, up to a tenth above its use", async () => {
  const { client, file, series } = await start("");
  const write = (key: string, bytes: number) => outcome(client.kv.put(key, "x".repeat(bytes)));
  await write("/a/1", 25_000);
  const limitTo = async (bytes: number, more = "") => {
    file.write(`prefixes:\n  /a/: { bytes: ${bytes} }\n  /b/: { keys: ${bytes + more.length} }`);
    const marker = () => series('kvorum_limit{prefix="/b/",limit="keys"}');
    await expect.poll(marker, PATIENT).toBe(bytes + more.length);
  };
  await limitTo(1_000);
  const full = expect.stringContaining("has a limit of");
  expect([await write("/a/2", 0), await write("/a/1", 26_100)]).toEqual([full, full]);
  expect(await write("/a/1", 26_000)).toBe("ok");
  await client.kv.txn({ success: [op.txn({ success: [op.put("/a/1", "x".repeat(27_000))] })] });
  expect(await write("/a/1", 28_000)).toEqual(full);
  await limitTo(1_000, "another entry changes");
  expect(await write("/a/1", 28_000)).toEqual(full);
  await limitTo(27_000);
  expect(await write("/a/1", 28_000)).toBe("ok");
});

test("writes in flight count, nested prefixes all apply, and a lease's end frees its keys", async () => {
  const { client } = await start("prefixes:\n  /a/: { bytes: 10kB }\n  /a/b/: { keys: 3 }");
  const { ID } = await client.lease.grant(600);
  const flood = async (prefix: string) => {
    const one = (i: number) => outcome(client.kv.put(prefix + i, "x".repeat(900), { lease: ID }));
    const outcomes = await Promise.all(Array.from({ length: 50 }, (_, i) => one(i)));
    return outcomes.filter((each) => each === "ok").length;
  };
  expect([await flood("/a/b/"), await flood("/a/c/")]).toEqual([3, 7]);
  const { limits } = await client.diagnostics.usage({ prefix: bytes("/a/c/") });
  const used = await liveBytes(client, "/a/");
  expect(limits).toEqual([{ prefix: bytes("/a/"), unit: "bytes", max: 10_000, used }]);
  await client.lease.revoke(ID);
  // These fail when they are applied, and leave nothing reserved.
  expect(await flood("/a/c/")).toBe(0);
  await client.kv.put("/a/large", "x".repeat(9_900));
});

test("a large limit is filled to its last record, by puts and by transactions", async () => {
  const { client } = await start("prefixes:\n  /a/: { bytes: 200kB }\n  /b/: { keys: 300 }");
  const value = "x".repeat(500);
  const writes = Array.from({ length: 400 }, (_, i) => [
    client.kv.put(`/a/${i}`, value),
    client.kv.txn({ success: [op.put(`/b/${i}`, value), op.put(`/b/${i}/more`, value)] }),
  ]);
  await Promise.allSettled(writes.flat());
  for (let i = 0; (await outcome(client.kv.put(`/a/last${i}`, value))) === "ok"; i++);
  expect((await client.kv.get("/b/", { prefix: true, countOnly: true })).count).toBe(300);
  const freeBytes = 200_000 - (await liveBytes(client, "/a/"));
  expect(freeBytes).toBeGreaterThanOrEqual(0);
  expect(freeBytes).toBeLessThan(550);
});

test("a client in debt is refused on every transport, but may renew, revoke and unlock", async () => {
  const { rpc, json, v2Put, http, file, series, client, server } = await start("");
  const { ID } = await client.lease.grant(600);
  const held = await rpc.call(lock.lock, { name: bytes("held"), lease: ID });
  const { leader } = await rpc.call(election.campaign, {
    name: bytes("e"),
    lease: ID,
    value: bytes(""),
  });
  await client.kv.put("large", "x".repeat(100_000));
  await v2Put("/old");
  file.write('clients:\n  "*": { writes-per-second: 0.001, read-bytes-per-second: 10 }');
  const limit = '{client="*",limit="writes-per-second"}';
  await expect.poll(() => series(`kvorum_limit${limit}`), PATIENT).toBe(0.001);
  const [key, refused] = [bytes("large"), expect.stringContaining(TOO_MANY)];
  await rpc.call(kv.put, put({ key: bytes("first") }));
  const writes = [
    outcome(rpc.call(kv.put, put({ key }))),
    outcome(rpc.call(lease.leaseGrant, { TTL: 60, ID: 0n })),
    outcome(rpc.call(lock.lock, { name: key, lease: ID })),
    outcome(rpc.call(election.proclaim, { leader, value: key })),
    json("kv/txn", { success: [{ request_put: { key: "aw==" } }] }),
    v2Put("/k"),
  ];
  expect(await Promise.all(writes)).toEqual(writes.map(() => refused));
  expect(await series(`kvorum_limit_refusals_total${limit}`)).toBe(writes.length);
  const readOnly = { success: [{ request_range: { key: key.toString("base64") } }] };
  expect(await json("kv/txn", readOnly)).toBe("ok");
  const reads = [
    outcome(rpc.call(kv.range, range({ key }))),
    json("kv/txn", readOnly),
    http("GET", "/v2/keys/"),
  ];
  expect(await Promise.all(reads)).toEqual(reads.map(() => refused));
  expect(await json("lease/keepalive", { ID: String(ID) })).toBe("ok");
  await rpc.call(lock.unlock, { key: held.key });
  await rpc.call(election.resign, { leader });
  await rpc.call(lease.leaseRevoke, { ID });
  expect(await http("GET", "/health")).toBe("ok");

  // The embedded client is another client.
  await client.kv.put("own", "first");
  expect(await outcome(client.kv.put("own", "second"))).toEqual(refused);
  const { out } = await ctlAt(server.endpoints[0]!).text(["top", "--once"]);
  expect(out).toMatch(
    /^DELAYED +REFUSED +SLOWED CLIENT\n +0 +9 +127\.0\.0\.1\n +0 +1 +in-process\n/m,
  );
  file.write("clients: {}");
  await expect.poll(() => outcome(client.kv.put("own", "second")), PATIENT).toBe("ok");
});

/** Limits each client so that its debt outlasts the test. */
async function limitTightly({ file, series }: Awaited<ReturnType<typeof start>>, limit: string) {
  file.write(`clients:\n  "*": { ${limit}: 100 }`);
  const max = () => series(`kvorum_limit{client="*",limit="${limit}"}`);
  await expect.poll(max, PATIENT).toBe(100);
}

const LARGE = "x".repeat(100_000);
const REFUSED = expect.stringContaining(TOO_MANY);

test("a client in debt may delete one key with a lease, and nothing more", async () => {
  const member = await start("");
  const { client, json, http } = member;
  const { ID } = await client.lease.grant(600);
  for (const key of "abcdef") await client.kv.put(key, "v", { lease: ID });
  await client.kv.put("plain", "v");
  for (const key of ["lock?ttl=600", "plain"]) await http("PUT", `/v2/keys/${key}`);
  await limitTightly(member, "write-bytes-per-second");
  await client.kv.put("large", LARGE);
  await json("kv/put", { key: "bA==", value: LARGE });
  const txn = (request: Parameters<Client["kv"]["txn"]>[0]) => outcome(client.kv.txn(request));
  const refused = [
    await outcome(client.kv.delete("plain")),
    await outcome(client.kv.delete("missing")),
    await outcome(client.kv.delete("a", { rangeEnd: "c" })),
    await txn({ success: [op.delete("a"), op.delete("b")] }),
    await txn({ success: [op.delete("a"), op.put("more", "")] }),
    await txn({ compare: [compare.version("a", "=", 2)], success: [op.delete("a")] }),
    await http("DELETE", "/v2/keys/plain"),
  ];
  expect(refused).toEqual(refused.map(() => REFUSED));
  const isOwn = [compare.version("b", "=", 1)];
  const passed = [
    await outcome(client.kv.delete("a", { prevKv: true })),
    await txn({ compare: isOwn, success: [op.delete("b")], failure: [op.get("large")] }),
    await txn({ compare: isOwn, failure: [op.txn({ success: [op.delete("c")] })] }),
    await json("kv/deleterange", { key: btoa("d") }),
    await http("DELETE", "/v2/keys/lock"),
  ];
  expect(passed).toEqual(passed.map(() => "ok"));
  const flood = await Promise.all([1, 2, 3].map(() => outcome(client.kv.delete("e"))));
  expect(flood).toEqual(["ok", REFUSED, REFUSED]);
});

test("a client in debt may ask for a missing key, and gets no value by another call", async () => {
  const member = await start("");
  const { client, json, http, v2Put } = member;
  const { ID } = await client.lease.grant(600);
  await client.kv.put("queue/1", "", { lease: ID });
  const { header } = await client.kv.put("gone", LARGE);
  await client.kv.delete("gone");
  for (const key of ["job/1", "job/2"]) await client.kv.put(key, LARGE, { lease: ID });
  await http("PUT", "/v2/keys/job", new URLSearchParams({ value: LARGE }));
  await limitTightly(member, "read-bytes-per-second");
  await client.kv.delete("job/1", { prevKv: true });
  await v2Put("/job");
  const refused = [
    await outcome(client.kv.delete("job/2", { prevKv: true })),
    await outcome(client.kv.put("job/2", "", { prevKv: true })),
    await outcome(
      client.kv.txn({ success: [op.txn({ success: [op.delete("job/2", { prevKv: true })] })] }),
    ),
    await outcome(client.kv.get("gone", { revision: header.revision })),
    await outcome(client.kv.get("job/", { prefix: true })),
    await http("DELETE", "/v2/keys/job"),
  ];
  expect(refused).toEqual(refused.map(() => REFUSED));
  const before = { limit: 1, sortBy: "create", order: "descend", maxCreateRevision: 9 } as const;
  const passed = [
    await outcome(client.kv.get("health")),
    await outcome(client.kv.get("none/", { prefix: true })),
    await outcome(client.kv.txn({ success: [op.get("gone")] })),
    await outcome(client.kv.get("queue/", { prefix: true, ...before })),
    await json("kv/range", { key: btoa("health") }),
    await outcome(client.kv.delete("job/2")),
  ];
  expect(passed).toEqual(passed.map(() => "ok"));
  expect(await http("GET", "/v2/keys/health")).toContain("Key not found");
});

test("a write that keeps a value is charged for it", async () => {
  const member = await start("");
  const { client, http } = member;
  await client.kv.put("k", LARGE);
  await http("PUT", "/v2/keys/k?ttl=600", new URLSearchParams({ value: LARGE }));
  await limitTightly(member, "write-bytes-per-second");
  const keep = op.put("k", "", { ignoreValue: true });
  await client.kv.txn({ success: [op.txn({ success: [keep] })] });
  expect(await outcome(client.kv.put("k", "", { ignoreValue: true }))).toEqual(REFUSED);
  const refresh = () => http("PUT", "/v2/keys/k?ttl=600&refresh=true");
  expect([await refresh(), await refresh()]).toEqual(["ok", REFUSED]);
});

test("an invalid token is refused as such, although its address is in debt", async () => {
  const member = await start("");
  const { client, json, server } = member;
  await limitTightly(member, "write-bytes-per-second");
  await json("kv/put", { key: "bA==", value: LARGE });
  await client.auth.roleAdd("root");
  await client.auth.userAdd("root", "secret");
  await client.auth.userGrantRole("root", "root");
  await client.auth.enable();
  const request = { method: "POST", headers: { authorization: "gone.1" }, body: '{"key":"bA=="}' };
  const response = await fetch(`http://${server.endpoints[0]}/v3/kv/put`, request);
  expect(await response.text()).toContain("invalid auth token");
});

/** Passes connections on to a member until `silence`, like a firewall that then forgets them. */
async function startRelay(endpoint: string) {
  const sockets: Socket[] = [];
  const relay = createServer((client) => {
    const member = connect(Number(endpoint.split(":")[1]), "127.0.0.1");
    client.pipe(member).pipe(client);
    sockets.push(client, member);
    for (const socket of [client, member]) socket.on("error", () => socket.destroy());
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    relay.close();
    for (const socket of sockets) socket.destroy();
  });
  return {
    endpoint: `127.0.0.1:${(relay.address() as AddressInfo).port}`,
    silence() {
      for (const socket of sockets) socket.unpipe();
    },
  };
}

test.each(["uploads", "json_uploads"])(
  "a write that waits for its rate leaves %s free",
  async (budget) => {
    const { rpc, json, server } = await start('clients:\n  "*": { writes-per-second: 2 }');
    const write = () =>
      budget === "uploads"
        ? outcome(rpc.call(kv.put, put({ key: bytes("k"), value: bytes(LARGE) })))
        : json("kv/put", { key: "aw==", value: LARGE });
    let isOver = false;
    const writers = [1, 2].map(async () => {
      while (!isOver) await write();
    });
    const isFreeBesideWaiter = async () => {
      const text = await (await fetch(`http://${server.endpoints[0]}/metrics`)).text();
      const isFree = text.includes(`kvorum_memory_budget_used_bytes{budget="${budget}"} 0\n`);
      return isFree && /^kvorum_queue_length\{queue="client_rates"\} [12]$/m.test(text);
    };
    try {
      await expect.poll(isFreeBesideWaiter, PATIENT).toBe(true);
    } finally {
      isOver = true;
      await Promise.all(writers);
    }
  },
);

test("a client's dead connection gives up its watches, and a live one doesn't", async () => {
  const flags = { "grpc-keepalive-timeout": "2s" };
  const { client, server, series } = await start('clients:\n  "*": { watches: 2 }', flags);
  await client.kv.put("k", "v");
  const relay = await startRelay(server.endpoints[0]!);
  const [first, second] = [relay.endpoint, server.endpoints[0]!].map((endpoint) => {
    const each = new Client({ endpoints: [endpoint] });
    onTestFinished(() => each.close());
    return each;
  });
  const watch = (by: Client) =>
    outcome(by.watch("k", { startRevision: 2 })[Symbol.asyncIterator]().next());
  expect([await watch(first!), await watch(first!)]).toEqual(["ok", "ok"]);
  const third = new Client({ endpoints: server.endpoints });
  onTestFinished(() => third.close());
  expect(await watch(third)).toContain("too many watches");
  relay.silence();
  expect(await Promise.all([watch(second!), watch(second!)])).toEqual(["ok", "ok"]);
  expect(await series('kvorum_limit_used{client="*",limit="watches"}')).toBe(2);
});

test("calls and streams that have waited are served", async () => {
  const rates = "{ writes-per-second: 2, read-bytes-per-second: 100kB }";
  const { client, series } = await start(`clients:\n  "*": ${rates}`);
  await Promise.all(["a", "b", "c", "d"].map((key) => client.kv.put(key, "x".repeat(40_000))));
  for (let i = 0; i < 2; i++) {
    const chunks = await Array.fromAsync(client.kv.getStream("a", { rangeEnd: "z" }));
    expect(chunks.flatMap(({ kvs }) => kvs)).toHaveLength(4);
  }
  expect(await series('kvorum_limit_refusals_total{client="*",limit="writes-per-second"}')).toBe(0);
});

test("users have their own limits, and root has none", async () => {
  const { client, server, series, http } = await start(`
prefixes:
  /secret/: { keys: 0 }
clients:
  ann: { leases: 2 }
  "*": { leases: 1, watches: 1 }`);
  // The response's headers come at once, and its body stays open.
  expect(await http("GET", "/v2/keys/k?wait=true")).toBe("ok");
  expect(await http("GET", "/v2/keys/k?wait=true")).toContain("too many watches");
  const names = ["root", "admin", "ann", "bob", "eve"];
  await client.auth.roleAdd("root");
  for (const name of names) await client.auth.userAdd(name, "secret");
  for (const name of ["root", "admin"]) await client.auth.userGrantRole(name, "root");
  await client.auth.enable();
  const users = names.map((username) =>
    server.createClient({ auth: { username, password: "secret" } }),
  );
  const granted = async (user: Client) => {
    const outcomes = await Promise.all([1, 2, 3].map(() => outcome(user.lease.grant(600))));
    return outcomes.filter((each) => each === "ok").length;
  };
  expect(await Promise.all(users.map(granted))).toEqual([3, 3, 2, 1, 1]);
  expect(await series('kvorum_limit_used{client="*",limit="leases"}')).toBe(1);
  expect(await series('kvorum_limit_refusals_total{client="*",limit="leases"}')).toBe(4);
  expect(await outcome(users[0]!.kv.put("/secret/a", ""))).toContain("has a limit of 0 keys");
  expect(await outcome(users[2]!.kv.put("/secret/a", ""))).toContain("permission denied");
});

test("the first call with a signed token counts for its user", async () => {
  const key = limitsFile("a secret of at least thirty-two bytes").path;
  const flags = { "auth-token": `jwt,priv-key=${key},sign-method=HS256` };
  const { client, server } = await start("clients:\n  root: { writes-per-second: 0.001 }", flags);
  await client.auth.roleAdd("root");
  await client.auth.userAdd("root", "secret");
  await client.auth.userGrantRole("root", "root");
  await client.auth.enable();
  const root = server.createClient({ auth: { username: "root", password: "secret" } });
  await root.kv.put("a", "first");
  expect(await outcome(root.kv.put("a", "second"))).toContain(TOO_MANY);
});

test("a bad file fails the start, and a bad change keeps the limits", async () => {
  const bad = "prefixes:\n  /a/: { keys: none }";
  await expect(start(bad)).rejects.toThrow(
    /--limits-file can't be used: .* line 2: .* write a number/,
  );
  const { client, file, series, log } = await start("prefixes:\n  /a/: { keys: 0 }");
  file.write(bad);
  await expect.poll(() => series("kvorum_limits_file_valid"), PATIENT).toBe(0);
  expect(log.join()).toContain("the former limits stay");
  expect(await outcome(client.kv.put("/a/1", ""))).toContain("has a limit of 0 keys");
});
