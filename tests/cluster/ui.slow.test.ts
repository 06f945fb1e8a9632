import { readFileSync } from "node:fs";
import { request } from "node:https";
import { text } from "node:stream/consumers";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { addUsers } from "../support/cluster-auth.ts";
import {
  type Certificates,
  channelOf,
  makeCertificates,
  tlsArgs,
  whyNoCertificates,
} from "../support/cluster-certificates.ts";
import { ROOT_PASSWORD } from "../support/random-auth-ops.ts";
import { auth } from "../support/rpc.ts";
import { enterConsole } from "../support/served-console.ts";
import { testUnless } from "../support/skip.ts";
import { serveConsole } from "../ui/support.ts";

/** What the console's hosts say of other members: over TLS, and in whose name they ask them. */

interface Members {
  readonly members: readonly { readonly id: string; readonly engine: string }[];
}

/** On a busy machine a member may not respond in time at first. */
const PATIENCE = { interval: 500 };
const TEST_MS_MAX = 300_000;
const ENGINES = ["lmdb", "leveldb", "memory"];
const EACH = ENGINES.map((engine) => ({ engine, isHealthy: true, problem: null }));

function readSecurely(url: string, { ca, cert, key }: Certificates): Promise<string> {
  const files = { ca: readFileSync(ca), cert: readFileSync(cert), key: readFileSync(key) };
  return new Promise((resolve, reject) => {
    const sent = request(url, { ...files, agent: false }, (response) => resolve(text(response)));
    sent.once("error", reject).end();
  });
}

async function membersByTool(endpoint: string, flags: readonly string[]): Promise<unknown> {
  const served = await serveConsole(endpoint, ...flags);
  try {
    const { url, cookie } = await enterConsole(served.address());
    return await (await fetch(`${url}ui/api/members`, { headers: { cookie } })).json();
  } finally {
    await served.stop();
  }
}

testUnless(whyNoCertificates())(
  "members on ports that demand certificates are asked",
  async () => {
    const certificates = makeCertificates(scratchDirectory("ui"));
    const cluster = await TestCluster.start({
      programs: ENGINES.map(kvorumOn),
      scheme: "https",
      channel: channelOf(certificates),
      args: tlsArgs(certificates),
    });
    try {
      const url = `${cluster.at(0).clientUrl}/ui/api/members`;
      const read = async () => JSON.parse(await readSecurely(url, certificates)) as unknown;
      await expect.poll(read, PATIENCE).toMatchObject({ members: EACH });
      const { ca, cert, key } = certificates;
      const flags = ["--cacert", ca, "--cert", cert, "--key", key];
      const { endpoint } = cluster.at(1);
      await expect
        .poll(() => membersByTool(endpoint, flags), PATIENCE)
        .toMatchObject({ members: EACH });
      // Every line of a member's log is JSON, whatever its libraries have to say.
      expect(cluster.at(0).log).not.toMatch(/^[^{]/m);
    } finally {
      await cluster.stop();
    }
  },
  TEST_MS_MAX,
);

describe("with authentication on, other members are asked in the name of the caller", () => {
  let cluster: TestCluster;
  let host: string;

  beforeAll(async () => {
    cluster = await TestCluster.start({ programs: ENGINES.map(kvorumOn) });
    await addUsers(cluster);
    await cluster.at(0).rpc.call(auth.authEnable, {});
    host = `${cluster.at(0).clientUrl}/ui/api`;
  });
  afterAll(() => cluster.stop());

  async function tokenOf(name: string, password: string): Promise<string> {
    const body = JSON.stringify({ name, password });
    const url = `${cluster.at(0).clientUrl}/v3/auth/authenticate`;
    const response = (await (await fetch(url, { method: "POST", body })).json()) as {
      token: string;
    };
    return response.token;
  }

  async function defragment(headers: Record<string, string>): Promise<number> {
    const known = await fetch(`${host}/members`, { headers: { authorization: root } });
    const { id } = ((await known.json()) as Members).members[2]!;
    const path = `members/${id}/v3/maintenance/defragment`;
    return (await fetch(`${host}/${path}`, { method: "POST", headers, body: "{}" })).status;
  }

  let root: string;
  test("a user who may not defragment through the API may not through the console", async () => {
    root = await tokenOf("root", ROOT_PASSWORD);
    const read = async () =>
      (await fetch(`${host}/members`, { headers: { authorization: root } })).json();
    await expect.poll(read, PATIENCE).toMatchObject({ members: EACH });
    expect(await defragment({})).toBe(400);
    expect(await defragment({ authorization: await tokenOf("reader", "reads") })).toBe(403);
    expect(await defragment({ authorization: root })).toBe(200);
  });

  test("its polling is in no request metric", async () => {
    const counters = async () => {
      const metrics = await (await fetch(`${cluster.at(1).clientUrl}/metrics`)).text();
      return metrics.match(/^etcd_(mvcc_range_total|server_request_duration_seconds_count).*/gm);
    };
    const before = await counters();
    for (const path of ["members", "summary", "samples"]) {
      expect((await fetch(`${host}/${path}`, { headers: { authorization: root } })).ok).toBe(true);
    }
    expect(before).not.toBeNull();
    expect(await counters()).toEqual(before);
  });

  test("which kvorumctl ui does in that of its user", async () => {
    const served = await serveConsole(cluster.at(2).endpoint, "--user", `root:${ROOT_PASSWORD}`);
    const { url, cookie } = await enterConsole(served.address());
    const ask = async (path: string) =>
      (await fetch(`${url}ui/api/${path}`, { headers: { cookie } })).json();
    expect(await ask("host")).toMatchObject({ user: "root", isAuthEnabled: true });
    await expect.poll(() => ask("members"), PATIENCE).toMatchObject({ members: EACH });
    await served.stop();
  });
});
