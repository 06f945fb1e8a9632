import {
  chmodSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { expect, onTestFinished, test, vi } from "vitest";

async function start(flags: Record<string, string | number | boolean> = {}) {
  const directory = scratchDirectory("audit");
  const path = String(flags["audit-log"] ?? join(directory, "audit.log"));
  const server = await startEmbedded({
    backend: "memory",
    flags: { "audit-log": path, "bcrypt-cost": 4, "enable-v2": true, ...flags },
  });
  onTestFinished(() => server.stop());
  const clientAs = (username?: string, password = "secret") => {
    const auth = username === undefined ? {} : { auth: { username, password } };
    const client = new Client({ endpoints: server.endpoints, ...auth });
    onTestFinished(() => client.close());
    return client;
  };
  const text = () => readFileSync(path, "utf8");
  const lines = () =>
    text()
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  return { server, url: `http://${server.endpoints[0]}`, directory, path, clientAs, text, lines };
}

const address = expect.stringMatching(/^127\.0\.0\.1:\d+$/);
const base64 = (text: string) => Buffer.from(text).toString("base64");

test("writes by gRPC, JSON, v2, locks and elections are logged with their client", async () => {
  const { server, url, path, clientAs, text, lines } = await start();
  const post = async (route: string, body: object) => {
    const response = await fetch(`${url}/v3/${route}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
    expect(response.status).toBe(200);
    return (await response.json()) as Record<string, unknown>;
  };
  const { kv, lease } = clientAs();
  await kv.put("/a/1", "secret");
  await kv.get("/a/1");
  await post("kv/put", { key: base64("/a/2"), value: base64("secret") });
  await kv.delete("/a/", { prefix: true });
  await lease.grant(60, { id: 7n });
  const { key } = await post("lock/lock", { name: base64("/l"), lease: 7 });
  await post("lock/unlock", { key });
  await post("election/campaign", { name: base64("/e"), lease: 7, value: base64("secret") });
  await lease.revoke(7n);
  await fetch(`${url}/v2/keys/x?value=secret`, { method: "PUT" });
  await server.stop();
  const id = "0000000000000007";
  expect(lines()).toMatchObject([
    { address, method: "KV/Put", result: "ok", keys: [{ op: "put", key: "/a/1" }], revision: 2 },
    { address, method: "KV/Put", keys: [{ key: "/a/2" }], revision: 3 },
    { keys: [{ op: "delete", key: "/a/", range_end: "/a0" }], deleted: 2, revision: 4 },
    { method: "Lease/LeaseGrant", lease: id, ttl: 60 },
    { address, via: "Lock/Lock", keys: [{ op: "put", key: "/l/7", lease: id }], revision: 5 },
    { address, via: "Lock/Unlock", keys: [{ op: "delete", key: "/l/7" }], revision: 6 },
    { address, via: "Election/Campaign", keys: [{ key: "/e/7" }], revision: 7 },
    { address, method: "Lease/LeaseRevoke", lease: id, keys: [{ key: "/e/7" }], revision: 8 },
    { address, via: "v2/PUT", keys: expect.arrayContaining([{ op: "put", key: "/v2/keys/x" }]) },
  ]);
  expect(text()).not.toMatch(new RegExp(`secret|${base64("secret")}`));
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

test("v2 changes that come at once each get a line with their client", async () => {
  const { server, url, lines } = await start();
  const put = (at: number) => fetch(`${url}/v2/keys/${at}?value=x`, { method: "PUT" });
  await Promise.all(Array.from({ length: 20 }, (_, at) => put(at)));
  await server.stop();
  expect(lines()).toMatchObject(Array(20).fill({ address, via: "v2/PUT" }));
});

test("an expired lease names its keys", async () => {
  const { clientAs, lines } = await start({ "heartbeat-interval": 10, "election-timeout": 100 });
  const { kv, lease } = clientAs();
  // The put must come within the TTL, also on a starved machine.
  await lease.grant(5, { id: 255n });
  await kv.put("session", "", { lease: 255n });
  const expiry = { method: "Lease/Expire", result: "ok", lease: "00000000000000ff", revision: 3 };
  const keys = [{ op: "delete", key: "session" }];
  await vi.waitFor(() => expect(lines()[2]).toMatchObject({ ...expiry, keys, deleted: 1 }));
});

test("changes of users and members, and refused calls, are logged without secrets", async () => {
  const { server, url, clientAs, text, lines } = await start({ "strict-reconfig-check": false });
  const { auth } = clientAs();
  for (const name of ["root", "ann"]) await auth.userAdd(name, "secret");
  await auth.userGrantRole("root", "root");
  await auth.enable();
  const [root, ann] = [clientAs("root"), clientAs("ann")];
  await expect(clientAs("ann", "secret?").authenticate()).rejects.toThrow("authentication failed");
  await expect(ann.kv.get("k")).rejects.toThrow("permission denied");
  await expect(ann.kv.delete("k")).rejects.toThrow("permission denied");
  await expect(ann.watch("k").changes().next()).rejects.toThrow("permission denied");
  expect((await fetch(`${url}/v2/keys/k`)).status).toBe(401);
  await expect(root.cluster.memberRemove(0xabcn)).rejects.toThrow("member not found");
  await root.auth.userChangePassword("root", "secret2");
  await server.stop();
  const denied = { user: "ann", result: "refused", error: "etcdserver: permission denied" };
  expect(lines()).toMatchObject([
    { method: "Auth/UserAdd", target_user: "root", result: "ok" },
    { method: "Auth/UserAdd", target_user: "ann" },
    { method: "Auth/UserGrantRole", target_user: "root", role: "root" },
    { method: "Auth/AuthEnable" },
    { method: "Auth/Authenticate", target_user: "ann", result: "refused" },
    { ...denied, keys: [{ op: "get", key: "k" }] },
    { ...denied, keys: [{ op: "delete", key: "k" }] },
    { ...denied, keys: [{ op: "watch", key: "k" }] },
    { method: "v2/GET", result: "refused", keys: [{ key: "/v2/keys/k" }] },
    { user: "root", method: "Cluster/MemberRemove", member: "abc", result: "refused" },
    { user: "root", method: "Auth/UserChangePassword", target_user: "root", result: "ok" },
  ]);
  expect(text()).not.toContain("secret");
});

test("a call that is refused before its JWT is read names its user, unless it is forged", async () => {
  const key = join(scratchDirectory("audit"), "key");
  writeFileSync(key, "a key that signs");
  const tokens = { "auth-token": `jwt,priv-key=${key},sign-method=HS256` };
  const { server, url, clientAs, lines } = await start(tokens);
  const { auth } = clientAs();
  for (const name of ["root", "ann"]) await auth.userAdd(name, "secret");
  await auth.userGrantRole("root", "root");
  await auth.enable();
  const post = (route: string, body: object, Authorization = "") =>
    fetch(`${url}/v3/${route}`, {
      method: "POST",
      body: JSON.stringify(body),
      headers: Authorization ? { Authorization } : {},
    });
  const login = await post("auth/authenticate", { name: "ann", password: "secret" });
  const { token } = (await login.json()) as { token: string };
  const claims = Buffer.from('{"username":"root","revision":1}').toString("base64url");
  const forged = token.replace(/\..*\./, `.${claims}.`);
  for (const sent of [forged, token]) expect((await post("kv/put", {}, sent)).status).toBe(400);
  await server.stop();
  const refused = lines().filter(({ result }) => result === "refused");
  expect(refused.map(({ user }) => user).sort()).toEqual(["ann", undefined]);
});

test("the file rotates, is reopened after a move, and its lines are counted", async () => {
  const rotation = { "audit-log-rotation-config-json": '{"maxsize": 0.0001, "maxbackups": 2}' };
  const { url, directory, path, clientAs, text } = await start(rotation);
  const write = async (key: string) => {
    await clientAs().kv.put(key, "");
    await vi.waitFor(() => expect(existsSync(path) && text()).toContain(`"${key}"`));
  };
  for (const key of ["a", "b", "c", "d"]) await write(key);
  expect(readdirSync(directory)).toHaveLength(3);
  renameSync(path, `${path}.moved`);
  await write("e");
  const fetchMetrics = async () => (await fetch(`${url}/metrics`)).text();
  await expect.poll(fetchMetrics).toContain('kvorum_audit_lines_total{result="written"} 5');
  expect(await fetchMetrics()).toContain('kvorum_audit_lines_total{result="dropped"} 0');
});

test("a file that everybody may read becomes private; one that can't be opened fails the start", async () => {
  const directory = scratchDirectory("audit");
  const path = join(directory, "touched.log");
  writeFileSync(path, "");
  chmodSync(path, 0o644);
  await start({ "audit-log": path });
  expect(statSync(path).mode & 0o777).toBe(0o600);
  await start({ "audit-log": join(directory, "new", "audit.log") });
  expect(statSync(join(directory, "new")).mode & 0o777).toBe(0o700);
  for (const bad of [directory, join(path, "below")]) {
    await expect(start({ "audit-log": bad })).rejects.toThrow(`can't open the audit log ${bad}`);
  }
});
