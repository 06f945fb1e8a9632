import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  expect,
  onTestFinished,
  test,
  vi,
} from "vitest";
import { Client } from "./client.ts";
import { compare, op } from "./kv/txn.ts";
import { type FakeServer, headerAt, startFakeServer } from "./test-support.ts";
import { credentialsFor } from "./transport/credentials.ts";
import { parseEndpoint } from "./transport/endpoint.ts";
import { prepareTls } from "./transport/prepare-tls.ts";
import { Transport } from "./transport/transport.ts";

/** Calls as a program without types makes them. */

const header = headerAt(1);
/** What the types forbid. */
const untyped = (value: unknown) => value as never;

let server: FakeServer;
let client: Client;
let warnings: string[];
let logins: string[];

beforeAll(async () => {
  server = await startFakeServer({
    range: (_, respond) => respond(null, { header, kvs: [], more: false, count: 0 }),
    userAdd: (_, respond) => respond(null, { header }),
    authenticate: ({ request }, respond) => {
      logins.push(request.name);
      respond(null, { header, token: "t" });
    },
    leaseKeepAlive: (call) => call.on("data", ({ ID }) => call.write({ header, ID, TTL: 60 })),
  });
  client = new Client({ endpoints: [server.endpoint] });
});
afterAll(() => {
  client.close();
  server.stop();
});
beforeEach(() => {
  [warnings, logins] = [[], []];
  vi.spyOn(process, "emitWarning").mockImplementation((text) => void warnings.push(`${text}`));
});
afterEach(() => vi.restoreAllMocks());

const endpoints = ["127.0.0.1:1"];

test.each<[string, () => unknown]>([
  ["put stores an empty value in place of undefined", () => op.put("k", untyped(undefined))],
  ["null for the empty password", () => client.auth.userAdd("u", untyped(null))],
  ["dialTimeoutMs: NaN", () => new Client({ endpoints, dialTimeoutMs: Number.NaN }).close()],
  ["timeoutMs: NaN", () => client.lease.keepAliveOnce(7n, { timeoutMs: Number.NaN })],
  ["of the type object is not renewed", () => client.lease.keepAlive(untyped({ ID: 1n })).stop()],
])("is warned of once: %s", async (text, call) => {
  // What the server lacks is refused; the warning comes before that.
  await Promise.allSettled([call(), call()]);
  expect(warnings).toEqual([expect.stringContaining(text)]);
});

test("a put that keeps its value is not warned of", () => {
  op.put("k", untyped(undefined), { ignoreValue: true });
  expect(warnings).toEqual([]);
});

test.each(["a0", "z", "\0"])("a prefix that ends within rangeEnd %j is deleted", (rangeEnd) => {
  expect(op.delete("a/", { prefix: true, rangeEnd })).toEqual(op.delete("a/", { prefix: true }));
});

const guard = [compare.version("k", "=", 0)];
const work = [op.put("k", "v")];
const wide = { access: "read", key: "a", rangeEnd: "b", fromKey: true } as const;

test.each<[string, () => unknown]>([
  ["a key or value is of the type Array", () => client.kv.delete(untyped([]), { prefix: true })],
  ["a key or value is of the type Function", () => client.kv.put("k", untyped(Date.now))],
  ["a key or value is of the type Array", () => client.lock(untyped(["k"]))],
  ['no part "compares"', () => client.kv.txn(untyped({ compares: guard, success: work }))],
  ['no part "yes"', () => client.kv.txn(untyped({ compare: guard, yes: work }))],
  ["a transaction is no list", () => client.kv.txn(untyped(work))],
  [
    "password is of the type Undefined",
    () => client.auth.userChangePassword("u", untyped(undefined)),
  ],
  ["password is of the type Object", () => client.auth.userAdd("u", untyped({ password: "p" }))],
  ["name is of the type Undefined", () => client.auth.roleAdd(untyped(undefined))],
  ["would delete beyond rangeEnd", () => op.delete("a/", { prefix: true, rangeEnd: "a/m" })],
  ["would grant beyond rangeEnd", () => client.auth.roleGrantPermission("r", wide)],
  ["write isLearner", () => client.cluster.memberAdd(["http://a:1"], untyped({ learner: true }))],
  ["a time-out is 5s", () => client.kv.get("k", untyped({ timeoutMs: "5s" }))],
])("is refused: %s", async (text, call) => {
  await expect(async () => call()).rejects.toThrow(text);
});

test("numbers that come as texts are read as numbers", async () => {
  const transport = new Transport({ endpoints, dialTimeoutMs: untyped("1500") });
  onTestFinished(() => transport.close());
  expect(transport.dialTimeoutMs).toBe(1_500);
  expect((await client.lease.keepAliveOnce(untyped("7"), untyped({ timeoutMs: "30000" }))).ID).toBe(
    7n,
  );
});

test("a keep-alive without a TTL lasts", async () => {
  await using keeping = client.lease.keepAlive(8n, untyped({ ttlSeconds: null }));
  expect((await keeping[Symbol.asyncIterator]().next()).value).toMatchObject({ ID: 8n });
});

test("a user logs in beside a token that is not set", async () => {
  const auth = { username: "ann", password: "secret", token: undefined };
  await using own = new Client({ endpoints: [server.endpoint], auth });
  await own.authenticate();
  expect(logins).toEqual(["ann"]);
});

test.each([
  ["false", true],
  ["0", true],
  ["true", false],
])("insecureSkipVerify %j verifies: %s", (given, rejectUnauthorized) => {
  const made = prepareTls({ insecureSkipVerify: untyped(given) }, () => {});
  expect(made).toMatchObject({ rejectUnauthorized });
});

test("a signal that is null is none, and one of another kind is ignored aloud", async () => {
  await client.kv.get("a", { signal: untyped(null) });
  expect(warnings).toEqual([]);
  await client.kv.get("a", { signal: untyped(new AbortController()) });
  expect(warnings.join()).toContain("no AbortSignal");
});

test("TLS files that are left out or unused may be anything empty", () => {
  const secure = (tls: object) =>
    credentialsFor(parseEndpoint("https://a:1"), { tls: untyped(tls) }) !== undefined;
  for (const none of [null, false]) expect(secure({ ca: none, cert: none, key: none })).toBe(true);
  expect(secure({ cert: "", key: "" })).toBe(true);
  expect(() => secure({ ca: "" })).toThrow("ca is an empty text");
  expect(() => secure({ ca: "text", insecureSkipVerify: true })).toThrow("ca would have no effect");
  expect(secure({ ca: Buffer.alloc(0), insecureSkipVerify: true })).toBe(true);
  expect(() => secure({ ca: Buffer.alloc(0) })).toThrow("ca holds no certificate");
  expect(() => secure({ ca: "/etc/ca.pem" })).toThrow("ca holds no certificate");
  expect(() => secure({ ca: [] })).toThrow("ca is no Buffer");
});

test.each<[object, string]>([
  [{ ssl: {} }, 'the client has no option "ssl"'],
  [{ username: "ann", password: "p" }, 'the client has no option "username"'],
  [{ tls: { rootCertificate: "text" } }, 'tls has no option "rootCertificate"'],
  [{ tls: "ca.pem" }, "tls is no object"],
  [{ tls: {}, endpoints: ["https://a:1", "http://u:p@b:1"] }, "no effect on http://b:1:"],
  [{ auth: { user: "ann", password: "p" } }, "auth names no user"],
  [{ auth: "ann:p" }, "auth names no user"],
  [{ auth: { username: "ann", password: "p", token: "t" } }, "no effect with auth.token"],
])("a protection that would have no effect is refused: %j", (options, text) => {
  expect(() => new Client(untyped({ endpoints, ...options }))).toThrow(text);
});
