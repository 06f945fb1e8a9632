import { createServer, type RequestListener, type Server } from "node:http";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, describe, expect, it } from "vitest";
import { PeerClient } from "./peer-client.ts";
import { TEST_CLUSTER_ID, TestCluster } from "./testing/test-cluster.ts";

const cluster = new TestCluster();
const client = new PeerClient({ clock: nodeClock, electionTimeoutMs: 1000 });
let server: Server | undefined;
afterEach(async () => {
  await cluster.stop();
  server?.closeAllConnections();
  server?.close();
});

const timeoutMs = 60_000;
const members = [
  {
    id: 0xfff0000000000001n,
    peerUrls: ["http://a:1"],
    isLearner: false,
    name: 'x"id":5',
    clientUrls: ["http://a:2"],
  },
  { id: 2n, peerUrls: ["http://b:1"], isLearner: true, name: "", clientUrls: [] },
];

async function serve(handler: RequestListener): Promise<string> {
  server = createServer(handler);
  await new Promise<void>((resolve) => server?.listen(0, "127.0.0.1", resolve));
  const bound = server.address();
  return `http://127.0.0.1:${typeof bound === "object" ? bound?.port : 0}`;
}

describe("a question to another member", () => {
  it("is understood on both sides", async () => {
    const one = await cluster.start({ id: 2n });
    const { host } = one;
    const target = { url: one.url, timeoutMs };
    host.memberList = members;
    const failed: string[] = [];
    const found = await client.getMembers(["http://127.0.0.1:1", one.url], timeoutMs, (address) =>
      failed.push(address),
    );
    const responder = { responderId: 2n, responderUrls: expect.stringMatching(/^http:/) };
    expect(found).toEqual({ clusterId: TEST_CLUSTER_ID, members, ...responder });
    expect(failed).toEqual(["http://127.0.0.1:1/members"]);
    const versions = { server: "3.7.5", cluster: "3.7.0", storage: "3.7.0" };
    expect(await client.getVersion(target)).toEqual(versions);
    expect(await client.getDowngradeEnabled(target)).toBe(false);
    host.downgradeEnabled = async () => ({ kind: "known", enabled: true });
    expect(await client.getDowngradeEnabled(target)).toBe(true);
  });

  it("promotes", async () => {
    const { host, url } = await cluster.start({ id: 1n });
    const target = { url, timeoutMs };
    const asked: unknown[] = [];
    host.promote = async (...args) => {
      asked.push(args);
      return { kind: "promoted", members };
    };
    expect(await client.postPromote(target, 2n, "token")).toEqual({ kind: "promoted", members });
    expect(asked).toEqual([[2n, "token"]]);
    for (const kind of ["unknown-member", "not-a-learner", "learner-not-ready"] as const) {
      host.promote = async () => ({ kind });
      expect(await client.postPromote(target, 2n, undefined)).toEqual({ kind });
    }
    host.promote = async () => ({ kind: "failed", reason: "secret" });
    expect(await client.postPromote(target, 2n, undefined)).toEqual({
      kind: "failed",
      reason: 'member promote: unknown error({"message":"Internal Server Error"})',
    });
  });

  it("hashes", async () => {
    const { host, url } = await cluster.start({ id: 1n });
    const target = { url, timeoutMs };
    const hash = (revision: number, clusterId: bigint = TEST_CLUSTER_ID) =>
      client.hashKv(target, { clusterId, revision });
    const response = { kind: "hash", currentRevision: 5, hash: 0, compactRevision: -1 } as const;
    host.hashKv = async (revision) => ({ ...response, hashRevision: revision });
    expect(await hash(3)).toEqual({ ...response, hashRevision: 3 });
    expect(await hash(0)).toEqual({ ...response, hashRevision: 0 });
    expect(await hash(3, 5n)).toEqual({ kind: "cluster-mismatch" });
    host.hashKv = async (_, asker) => ({ ...response, hashRevision: asker.timeoutMs ?? 0 });
    expect(await hash(3), "it says how long it waits").toMatchObject({ hashRevision: timeoutMs });
    for (const kind of ["compacted", "future-revision"] as const) {
      host.hashKv = async () => ({ kind });
      expect(await hash(3)).toEqual({ kind });
    }
  });

  it("renews leases and asks for them", async () => {
    const { host, url } = await cluster.start({ id: 1n });
    const target = { url, timeoutMs };
    const asked: unknown[] = [];
    host.leaseKeepAlive = async (id) => {
      asked.push(id);
      return { kind: "renewed", ttlSeconds: 9 };
    };
    host.leaseTimeToLive = async (id, withKeys) => {
      asked.push(id, withKeys);
      const keyChunks = withKeys ? [Buffer.from("\x2a\x01k")] : [];
      return { kind: "found", ttlSeconds: 8, grantedTtlSeconds: 9, keyChunks };
    };
    const id = -5n;
    expect(await client.leaseKeepAlive(target, id)).toEqual({ kind: "renewed", ttlSeconds: 9 });
    const found = await client.leaseTimeToLive(target, { id, withKeys: true });
    expect(found).toMatchObject({ kind: "found", ttlSeconds: 8, grantedTtlSeconds: 9 });
    expect(found.kind === "found" && Buffer.concat(found.keyChunks).toString()).toBe("\x2a\x01k");
    expect(asked).toEqual([id, id, true]);
    for (const kind of ["not-found", "not-primary", "timed-out"] as const) {
      host.leaseKeepAlive = async () => ({ kind });
      host.leaseTimeToLive = async () => ({ kind });
      expect(await client.leaseKeepAlive(target, id)).toEqual({ kind });
      expect(await client.leaseTimeToLive(target, { id, withKeys: false })).toEqual({ kind });
    }
  });
});

describe("a response", () => {
  it("that takes too long fails", async () => {
    const url = await serve((_, response) => {
      response.writeHead(200);
      response.write("{");
    });
    await expect(client.getVersion({ url, timeoutMs: 100 })).rejects.toMatchObject({
      name: "PeerError",
      code: "TIMED_OUT",
    });
  });

  it("that is too long fails", async () => {
    const url = await serve((_, response) => {
      const write = () => {
        while (!response.destroyed && response.write(Buffer.alloc(65_536, 32)));
        if (!response.destroyed) response.once("drain", write);
      };
      response.on("error", () => {});
      write();
    });
    await expect(client.getVersion({ url, timeoutMs })).rejects.toMatchObject({
      code: "TOO_LARGE",
    });
  });

  it.each([
    "",
    "x",
    "[]x",
    '{"a":1}',
    '[{"id":"5"}]',
    '[{"peerURLs":[]}]',
    '[{"id":1,"peerURLs":[2]}]',
  ])("%j is no member list", async (body) => {
    const url = await serve((_, response) => {
      response.setHeader("X-Etcd-Cluster-ID", "1");
      response.end(body.replace('"id":"5"', '"name":"5"'));
    });
    await expect(client.getMembers([url], timeoutMs)).rejects.toMatchObject({
      message: "could not retrieve cluster information from the given URLs",
    });
  });

  it("that is empty or never comes leads to the next URL", async () => {
    const listing = (body: string) =>
      serve((_, response) => response.setHeader("X-Etcd-Cluster-ID", "1").end(body));
    const urls = [await serve(() => {}), await listing("[]"), await listing('[{"id":5}]')];
    expect((await client.getMembers(urls, 3_600_000)).members).toMatchObject([{ id: 5n }]);
  });

  it("that is a refusal tells its status", async () => {
    const url = await serve((_, response) => {
      response.statusCode = 500;
      response.end("broken\n");
    });
    await expect(client.getDowngradeEnabled({ url, timeoutMs })).rejects.toMatchObject({
      code: "REFUSED",
      status: 500,
      message: `GET ${url}/downgrade/enabled: 500 broken`,
    });
    await expect(client.getVersion({ url: "http://127.0.0.1:1", timeoutMs })).rejects.toMatchObject(
      {
        code: "UNREACHABLE",
      },
    );
  });
});
