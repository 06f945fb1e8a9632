import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { status } from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { afterEach, expect, test, vi } from "vitest";
import { Client } from "../client.ts";
import { deadEndpoint, type FakeHandlers, headerAt, startFakeServer } from "../test-support.ts";
import { Http2Channel } from "./http2-channel.ts";

const { LeaseKeepAliveResponse, PutResponse, RangeResponse, TxnResponse } = etcdserverpb;
const closers: (() => void)[] = [];

afterEach(() => {
  for (const close of closers.splice(0)) close();
});

/** As a frozen process: the system accepts connections for it. */
async function frozenEndpoint(): Promise<string> {
  const sockets: Socket[] = [];
  const server = createServer((socket) => sockets.push(socket.on("error", () => {})));
  await once(server.listen(0, "127.0.0.1"), "listening");
  closers.push(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** A proxy, which accepts the first `ignored` connections and does nothing with them. */
async function linkTo(target: string, { ignored = 0 } = {}) {
  const sockets: Socket[] = [];
  const proxy = createServer((socket) => {
    if (sockets.push(socket.on("error", () => {})) <= ignored) return;
    const far = connect(Number(target.split(":")[1]), "127.0.0.1");
    socket.pipe(far.on("error", () => {})).pipe(socket);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  closers.push(() => {
    for (const socket of sockets) socket.destroy();
    proxy.close();
  });
  return { endpoint: `127.0.0.1:${(proxy.address() as AddressInfo).port}`, sockets };
}

/** A member that counts what it is asked, and does not respond while it `isSilent`. */
async function member({ isSilent = false } = {}) {
  const state = { isSilent, asked: 0, streams: 0, endpoint: "" };
  const { endpoint, stop } = await startFakeServer({
    put(_call, done) {
      state.asked++;
      if (!state.isSilent) done(null, PutResponse.create({ header: headerAt(6) }));
    },
    leaseKeepAlive(stream) {
      state.streams++;
      stream.on("error", () => undefined);
      stream.on("data", ({ ID }: etcdserverpb.LeaseKeepAliveRequest) => {
        state.asked++;
        const response = LeaseKeepAliveResponse.create({ header: headerAt(1), ID, TTL: 9 });
        if (!state.isSilent && ID !== IGNORED_LEASE) stream.write(response);
      });
    },
  });
  closers.push(stop);
  return Object.assign(state, { endpoint });
}

const IGNORED_LEASE = 7n;

function clientOf(endpoints: string[]) {
  // An attempt's deadline is kept in real time.
  const clock = new SimulatedClock();
  const client = new Client({ endpoints, clock });
  closers.push(() => client.close());
  return { client, clock };
}

test("no call and no stream waits for an endpoint that does not connect", async () => {
  const endpoints = [await frozenEndpoint(), (await member()).endpoint];
  const { client, clock } = clientOf(endpoints);
  for (let i = 0; i < 6; i++) {
    expect((await client.kv.put("a", "b")).header.revision).toBe(6);
    clock.advance(60_000);
  }
  expect((await clientOf(endpoints).client.lease.keepAliveOnce(5n)).TTL).toBe(9);
});

test.each([
  ["does not connect", frozenEndpoint],
  ["refuses", deadEndpoint],
])("an endpoint that was silent is still better than one that %s", async (_, worse) => {
  const only = await member();
  const client = new Client({ endpoints: [only.endpoint, await worse()] });
  closers.push(() => client.close());
  const afterSilence = async <Response>(ask: () => Promise<Response>): Promise<Response> => {
    Object.assign(only, { isSilent: true, asked: 0 });
    while (only.asked === 0) await client.kv.put("a", "b", { timeoutMs: 1_000 }).catch(() => {});
    only.isSilent = false;
    return await ask();
  };
  expect((await afterSilence(() => client.lease.keepAliveOnce(5n))).TTL).toBe(9);
  expect((await afterSilence(() => client.kv.put("a", "b"))).header.revision).toBe(6);
});

test("where none connects, a call ends by its deadline, its signal or the client's close", async () => {
  const client = new Client({ endpoints: [await frozenEndpoint(), await frozenEndpoint()] });
  const closed = client.kv.put("a", "b").catch((error: unknown) => error);
  await expect(client.kv.put("a", "b", { timeoutMs: 400 })).rejects.toMatchObject({
    code: "DEADLINE_EXCEEDED",
  });
  await expect(client.kv.put("a", "b", { signal: AbortSignal.timeout(50) })).rejects.toMatchObject({
    code: "CANCELLED",
  });
  await client.close();
  expect(await closed).toMatchObject({ code: "CLOSED" });
});

test("an endpoint that lets a call time out is tried ever more rarely, until it responds", async () => {
  const [silent, other] = [await member(), await member()];
  const { client, clock } = clientOf([silent.endpoint, other.endpoint]);
  while (silent.asked === 0 || other.asked === 0) await client.kv.put("a", "b");
  /** How many of six calls it gets. */
  const askedAfter = async (waitMs: number): Promise<number> => {
    clock.advance(waitMs);
    silent.asked = 0;
    for (let i = 0; i < 6; i++) await client.kv.put("a", "b", { timeoutMs: 1_000 }).catch(() => {});
    return silent.asked;
  };
  silent.isSilent = true;
  const asked: number[] = [];
  for (const waitMs of [0, 999, 1, 1_999, 1]) asked.push(await askedAfter(waitMs));
  expect(asked).toEqual([1, 0, 1, 0, 1]);
  silent.isSilent = false;
  expect(await askedAfter(4_000)).toBeGreaterThan(0);
  expect(await askedAfter(0)).toBe(3);
});

/** A client of two members, one of which has frozen and let a call time out. */
async function afterFreeze() {
  const [frozen, other] = [await member(), await member()];
  const link = await linkTo(frozen.endpoint);
  const { client, clock } = clientOf([link.endpoint, other.endpoint]);
  const put = () => client.kv.put("a", "b", { timeoutMs: 1_000 });
  while (frozen.asked === 0 || other.asked === 0) await put();
  link.sockets[0]!.pause();
  await expect(put().then(put)).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" });
  return { client, clock, put };
}

test("no call is spent on finding out whether an endpoint is still frozen", async () => {
  const { clock, put } = await afterFreeze();
  clock.advance(1_000);
  for (let i = 0; i < 6; i++) await put();
});

test("closing the client ends a probe, which would keep the process alive", async () => {
  const { client, clock, put } = await afterFreeze();
  const requests = vi.spyOn(Http2Channel.prototype, "call");
  closers.push(() => requests.mockRestore());
  clock.advance(1_000);
  await put().then(put);
  const at = requests.mock.calls.findIndex(([{ path }]) => path.includes("Health"));
  const ended = new Promise((onEnd) => Object.assign(requests.mock.results[at]!.value, { onEnd }));
  await client.close();
  expect(await ended).toMatchObject({ code: "CLOSED" });
});

test("a lease is renewed at another endpoint when its own falls silent", async () => {
  const members = [await member(), await member()];
  const { client, clock } = clientOf(members.map(({ endpoint }) => endpoint));
  const renewals = client.lease.keepAlive(5n)[Symbol.asyncIterator]();
  await renewals.next();
  const own = members.find(({ streams }) => streams === 1)!;
  own.isSilent = true;
  clock.advance(3_000);
  await expect.poll(() => own.asked).toBe(2);
  clock.advance(3_000);
  expect((await renewals.next()).value).toMatchObject({ TTL: 9 });
});

test("a stream that responds for another lease is kept", async () => {
  const members = [await member(), await member()];
  const { client, clock } = clientOf(members.map(({ endpoint }) => endpoint));
  client.lease.keepAlive(IGNORED_LEASE);
  const streams = () => members.map(({ streams }) => streams).sort();
  await expect.poll(streams).toEqual([0, 1]);
  clock.advance(100);
  await client.lease.keepAliveOnce(5n);
  clock.advance(1_000);
  await client.lease.keepAliveOnce(5n);
  expect(streams()).toEqual([0, 1]);
});

test("a stream that falls silent amid a round of renewals is left in time", async () => {
  const members = [await member(), await member()];
  const { client, clock } = clientOf(members.map(({ endpoint }) => endpoint));
  await client.lease.keepAlive(5n)[Symbol.asyncIterator]().next();
  const own = members.find(({ streams }) => streams === 1)!;
  own.isSilent = true;
  clock.advance(3_100);
  await expect.poll(() => own.asked).toBe(2);
  own.isSilent = false;
  await client.lease.keepAliveOnce(6n);
  clock.advance(3_000);
  await expect.poll(() => members.map(({ streams }) => streams)).toEqual([1, 1]);
});

/** A member that responds to logins when the test says so. */
async function loginMember() {
  const responders: (() => void)[] = [];
  const { endpoint, stop } = await startFakeServer({
    authenticate: (_call, done) =>
      responders.push(() => done(null, { header: headerAt(1), token: "t" })),
  });
  closers.push(stop);
  return { endpoint, responders };
}

test.each([0, 1])("a login goes to further endpoints, and takes the response of %i", async (at) => {
  const members = [await loginMember(), await loginMember()];
  const endpoints = [members[0]!.endpoint, await deadEndpoint(), members[1]!.endpoint];
  const client = new Client({ endpoints, auth: { username: "ann", password: "p" } });
  closers.push(() => client.close());
  const login = client.authenticate();
  const areAsked = () => members.every(({ responders }) => responders.length > 0);
  await expect.poll(areAsked).toBe(true);
  members[at]!.responders[0]!();
  await login;
});

test("a login is repeated at an endpoint that refused, and the call keeps off the silent one", async () => {
  let logins = 0;
  const servers = [
    await startFakeServer({ authenticate() {}, put() {} }),
    await startFakeServer({
      authenticate(_call, done) {
        if (++logins === 1) done({ code: status.UNAVAILABLE, details: "etcdserver: no leader" });
        else done(null, { header: headerAt(1), token: "t" });
      },
      put: (_call, done) => done(null, PutResponse.create({ header: headerAt(6) })),
    }),
  ];
  const endpoints = servers.map(({ endpoint }) => endpoint);
  const client = new Client({ endpoints, auth: { username: "ann", password: "p" } });
  closers.push(() => client.close(), ...servers.map(({ stop }) => stop));
  expect((await client.kv.put("a", "b", { timeoutMs: 20_000 })).header.revision).toBe(6);
});

test("a connection that was accepted and stays silent is made anew", async () => {
  const { endpoint, sockets } = await linkTo((await member()).endpoint, { ignored: 1 });
  const clock = new SimulatedClock();
  const made = new Client({ endpoints: [endpoint], clock });
  closers.push(() => made.close());
  const waiting = made.kv.put("a", "b");
  await expect.poll(() => sockets.length).toBe(1);
  clock.advance(20_000);
  await expect(waiting).rejects.toMatchObject({ code: "UNAVAILABLE", isUnsent: true });
  expect((await made.kv.put("a", "b")).header.revision).toBe(6);
});

test("a time-out by a signal marks an endpoint as one by a deadline does", async () => {
  const [silent, other] = [await member(), await member()];
  const { client } = clientOf([silent.endpoint, other.endpoint]);
  while (silent.asked === 0 || other.asked === 0) await client.kv.put("a", "b");
  Object.assign(silent, { isSilent: true, asked: 0 });
  for (let i = 0; i < 6; i++) {
    await client.kv.put("a", "b", { signal: AbortSignal.timeout(1_000) }).catch(() => {});
  }
  expect(silent.asked).toBe(1);
});

test("a lock is taken and given back although a read and a revocation get no response", async () => {
  const header = headerAt(7);
  const asked = { reads: 0, revokes: 0 };
  const own = { key: Buffer.from("l/5"), createRevision: 7 };
  const first = { kvs: [{ key: Buffer.from("l/4"), createRevision: 6 }] };
  const responses = [
    { response: { $case: "responsePut", value: {} } },
    { response: { $case: "responseRange", value: first } },
  ] as const;
  const handlers: FakeHandlers = {
    leaseGrant: (_call, done) => done(null, { header, ID: 5n, TTL: 600, error: "" }),
    leaseKeepAlive: (stream) => stream.on("error", () => undefined),
    txn: (_call, done) =>
      done(null, TxnResponse.fromPartial({ header, succeeded: true, responses: [...responses] })),
    range({ request }, done) {
      const kvs = request.maxCreateRevision === 0 ? [own] : [];
      if (++asked.reads > 1) done(null, RangeResponse.fromPartial({ header, kvs }));
    },
    leaseRevoke: (_call, done) => void (++asked.revokes > 1 && done(null, { header })),
  };
  const servers = [await startFakeServer(handlers), await startFakeServer(handlers)];
  const client = new Client({ endpoints: servers.map(({ endpoint }) => endpoint) });
  closers.push(() => client.close(), ...servers.map(({ stop }) => stop));
  await (await client.lock("l")).unlock();
  expect(asked.revokes).toBe(2);
});
