import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { reservePort } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { expect, onTestFinished, test } from "vitest";

const KVORUMCTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumctl.js", import.meta.url));

const env = { ...process.env, ETCDCTL_DIAL_TIMEOUT: "60s" };

function top(endpoint: string, ...args: string[]) {
  return new Promise<{ code: unknown; out: string; err: string }>((resolve) => {
    const words = [KVORUMCTL, "--endpoints", endpoint, "top", "--once", ...args];
    execFile(process.execPath, words, { env }, (error, out, err) =>
      resolve({ code: error?.code ?? 0, out, err }),
    );
  });
}

async function startMembers(count: number) {
  const peers: string[] = [];
  while (peers.length < count) peers.push(`http://127.0.0.1:${await reservePort()}`);
  const start = async (peer: string, i: number) => {
    const server = await startEmbedded({
      backend: "memory",
      listenClientUrl: `http://127.0.0.1:${await reservePort()}`,
      flags: {
        name: `m${i}`,
        "listen-peer-urls": peer,
        "initial-advertise-peer-urls": peer,
        "initial-cluster": peers.map((url, at) => `m${at}=${url}`).join(),
        "enable-v2": true,
        "bcrypt-cost": 4,
      },
    });
    onTestFinished(() => server.stop());
    return { server, endpoint: server.endpoints[0]! };
  };
  return Promise.all(peers.map(start));
}

function clientOf(endpoint: string, username?: string) {
  const auth = username === undefined ? {} : { auth: { username, password: "pw" } };
  const client = new Client({ endpoints: [endpoint], ...auth });
  onTestFinished(() => client.close());
  return client;
}

test("top sums all members and protocols, and names a member that is down", async () => {
  const members = await startMembers(3);
  const [first, second, third] = members.map(({ endpoint }) => endpoint) as [
    string,
    string,
    string,
  ];
  const watcher = clientOf(third).watch("/jobs/", { prefix: true, startRevision: 1 });
  const value = "x".repeat(100_000);
  for (const endpoint of [first, second]) await clientOf(endpoint).kv.put("/jobs/1", value);
  await watcher.changes().next();
  const body = JSON.stringify({ key: Buffer.from("/jobs/1").toString("base64") });
  for (const mark of ["0", "1"]) {
    const headers = { "Grpc-Metadata-Kvorum-Console": mark };
    await (await fetch(`http://${second}/v3/kv/range`, { method: "POST", body, headers })).text();
  }
  await (await fetch(`http://${second}/v2/keys/a/b?value=1`, { method: "PUT" })).text();
  await clientOf(first).kv.get("\x1b[2J/x");

  const report = JSON.parse((await top(first, "--command-timeout=60s", "-w", "json")).out);
  const large = expect.toSatisfy((bytes: number) => bytes > value.length);
  expect(report.console.sent_bytes).toEqual(large);
  const byMethod = Object.fromEntries(
    report.methods.map((row: { method: string }) => [row.method, row]),
  );
  // The watch's client asks for progress from time to time.
  const watching = (others: number) => ({
    requests: others + byMethod["Watch/Watch"].requests,
    watchers: 1,
  });
  expect(report.clients).toMatchObject([{ address: "127.0.0.1", ...watching(5) }]);
  expect(byMethod).toEqual({
    "KV/Put": expect.objectContaining({ requests: 2, received_bytes: large }),
    "KV/Range": expect.objectContaining({ requests: 2, sent_bytes: large }),
    "Watch/Watch": expect.objectContaining({ watchers: 1, sent_bytes: large }),
    "v2/PUT": expect.objectContaining({ requests: 1, errors: 0 }),
  });
  expect(report.prefixes[0]).toMatchObject({ text: "/jobs/", ...watching(3) });

  await members[2]!.server.stop();
  // The command waits this long for the stopped member, and the others must respond within it.
  const { code, out, err } = await top(first, "--command-timeout", "15s");
  expect(out).toContain("on 2 of 3 members");
  expect(out).toContain(`m2 at http://${third} did not answer`);
  expect(out).toContain('  "\\x1b[2J/"\n');
  expect([code, err]).toEqual([1, "Error: 1 of 3 members did not answer\n"]);
});

test("top is root's, and names users", async () => {
  const { endpoint } = (await startMembers(1))[0]!;
  const { auth } = clientOf(endpoint);
  for (const name of ["root", "ann"]) await auth.userAdd(name, "pw");
  await auth.userGrantRole("root", "root");
  await auth.enable();
  await expect(clientOf(endpoint, "ann").kv.get("/hidden/k")).rejects.toThrow("permission denied");
  const refused = await top(endpoint, "--user", "ann:pw");
  expect(refused).toMatchObject({ code: 1, out: "", err: expect.stringContaining("root role") });
  const { out } = await top(endpoint, "--user", "root:pw");
  expect(out).toMatch(/ 1 .* 1 +0 {2}127\.0\.0\.1 ann\n/);
});
