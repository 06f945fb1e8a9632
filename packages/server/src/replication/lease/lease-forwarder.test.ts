import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, expect, test } from "vitest";
import { serverLimits } from "../../shared/limits.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { RENEWALS_PATH } from "../peer/codec/renewals-codec.ts";
import { PeerClient } from "../peer/peer-client.ts";
import { TestCluster } from "../peer/testing/test-cluster.ts";
import { LeaseForwarder } from "./lease-forwarder.ts";

const cluster = new TestCluster();
const servers: Server[] = [];
afterEach(async () => {
  await cluster.stop();
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

const later = () => nodeClock.nowMs() + 600_000;
const upTo = (count: number) => Array.from({ length: count }, (_, i) => i + 1);
const renewed = (ttlSeconds: number) => ({ kind: "renewed", ttlSeconds });

/** A leader whose leases have their ids for a TTL. */
async function startLeader(before: (serve: RequestListener) => RequestListener = (serve) => serve) {
  const { host, transport } = await cluster.start({ id: 1n });
  host.renewLeases = async (ids) => ids.map(Number);
  host.leaseKeepAlive = async (id) => ({ kind: "renewed", ttlSeconds: Number(id) });
  const seen = { connections: 0, paths: [] as (string | undefined)[] };
  const server = createServer(before(transport.handle))
    .on("connection", () => seen.connections++)
    .on("request", ({ url }) => seen.paths.push(url));
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return { host, seen, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

function forwarderTo(...peerUrls: string[]) {
  const leader = { id: 1n, peerUrls };
  const forwarder = new LeaseForwarder({
    peerClient: new PeerClient({ clock: nodeClock, electionTimeoutMs: 60_000 }),
    leader: () => leader,
    clock: nodeClock,
    logger: recordingLogger(),
    hasSpareDescriptors: () => false,
  });
  const renew = (id: number) => forwarder.renew(BigInt(id), later());
  return { forwarder, leader, renew };
}

test("renewals that come together share requests, and these a connection", async () => {
  const { seen, url } = await startLeader();
  const { renew } = forwarderTo(url);
  const ids = upTo(serverLimits.leaseBatchRenewalsMax + 1);
  expect(await Promise.all(ids.map(renew))).toEqual(ids.map(renewed));
  expect(await renew(7)).toEqual(renewed(7));
  expect(seen).toEqual({ connections: 1, paths: Array(3).fill(RENEWALS_PATH) });
});

test("a lease for which the leader has to wait holds up no other", async () => {
  const { host, url } = await startLeader();
  let revoke: (() => void) | undefined;
  host.renewLeases = async (ids) => ids.map((id) => (id === 2n ? 0 : Number(id)));
  host.leaseKeepAlive = () =>
    new Promise((resolve) => {
      revoke = () => resolve({ kind: "not-found" });
    });
  const { renew } = forwarderTo(url);
  const [first, expired] = [renew(1), renew(2)];
  expect([await first, await renew(3)]).toEqual([renewed(1), renewed(3)]);
  await expect.poll(() => revoke).toBeDefined();
  revoke?.();
  expect(await expired).toEqual({ kind: "not-found" });
});

test.each([404, 403])(
  "after a %d each lease is asked for, over few connections",
  async (status) => {
    const { seen, url } = await startLeader((serve) => (request, response) => {
      if (request.url === RENEWALS_PATH) response.writeHead(status).end();
      else serve(request, response);
    });
    const { renew } = forwarderTo(url);
    const ids = upTo(5 * serverLimits.leaseQuestionsMax);
    expect(await Promise.all(ids.map(renew))).toEqual(ids.map(renewed));
    expect(await renew(7)).toEqual(renewed(7));
    expect(seen.paths.filter((path) => path === RENEWALS_PATH)).toHaveLength(1);
    expect(seen.connections).toBeLessThanOrEqual(2 * serverLimits.leaseQuestionsMax);
  },
);

test("a leader that responds gets more concurrent requests, and its successor few at first", async () => {
  const { leaseQuestionsMax: few, leaseQuestionsGrownMax: many } = serverLimits;
  const open: ((response: undefined | { kind: "not-found" }) => void)[] = [];
  let hasSpare = true;
  const leaseTimeToLive = () => new Promise((resolve) => open.push(resolve));
  const forwarder = new LeaseForwarder({
    peerClient: { leaseTimeToLive } as unknown as PeerClient,
    leader: () => ({ id: 1n, peerUrls: ["http://127.0.0.1:1"] }),
    clock: nodeClock,
    logger: recordingLogger(),
    hasSpareDescriptors: () => hasSpare,
  });
  for (let i = 0; i < 8 * many; i++)
    void forwarder.timeToLive({ id: 1n, withKeys: false }, later());
  const respondToAll = async (response?: { kind: "not-found" }) => {
    for (const give of open.splice(0)) give(response);
    await new Promise(setImmediate);
    return open.length;
  };
  expect([open.length, await respondToAll()]).toEqual([few, few]);
  for (const expected of [2 * few, many, many]) {
    expect(await respondToAll({ kind: "not-found" })).toBe(expected);
  }
  forwarder.hangUp();
  expect(await respondToAll()).toBe(few);
  expect(await respondToAll({ kind: "not-found" })).toBe(2 * few);
  hasSpare = false;
  expect(await respondToAll({ kind: "not-found" }), "where descriptors are short").toBe(few);
});

test("requests stop waiting for a silent member once another leads", async () => {
  const silent = await startLeader(() => () => {});
  const next = await startLeader();
  const { forwarder, leader, renew } = forwarderTo(silent.url);
  const asked = [renew(1), forwarder.timeToLive({ id: 1n, withKeys: false }, later())];
  await expect.poll(() => silent.seen.paths).toHaveLength(2);
  const behind = renew(2);
  Object.assign(leader, { id: 2n, peerUrls: [next.url] });
  forwarder.hangUp();
  expect(await Promise.all([...asked, behind])).toEqual([undefined, undefined, renewed(2)]);
});

test("a URL that gives no response in time is left for the next", async () => {
  const silent = await startLeader(() => () => {});
  const { forwarder, renew } = forwarderTo(silent.url, (await startLeader()).url);
  expect(await forwarder.renew(1n, nodeClock.nowMs() + 300)).toBeUndefined();
  expect([await renew(1), await renew(2)]).toEqual([renewed(1), renewed(2)]);
});

test.each([0, 7, 16])("a response of %d bytes to one renewal is invalid", async (length) => {
  const { url } = await startLeader(() => (_, response) => response.end(Buffer.alloc(length, 1)));
  expect(await forwarderTo(url).renew(1)).toBeUndefined();
});

test("a request whose caller has gone while it waited is not sent", async () => {
  const { url, seen } = await startLeader();
  const { forwarder } = forwarderTo(url);
  const caller = { cancelled: false };
  const ask = (id: number) =>
    forwarder.timeToLive({ id: BigInt(id), withKeys: false }, later(), caller);
  const asked = upTo(3 * serverLimits.leaseQuestionsMax).map(ask);
  caller.cancelled = true;
  await Promise.all(asked);
  expect(seen.paths).toHaveLength(serverLimits.leaseQuestionsMax);
});
