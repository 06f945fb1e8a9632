import { once } from "node:events";
import { constants, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { status } from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { afterEach, expect, test, vi } from "vitest";
import { Client } from "../client.ts";
import { op } from "../kv/txn.ts";
import { limits } from "../limits.ts";
import {
  breakStream,
  deadEndpoint,
  type FakeHandlers,
  headerAt,
  startFakeServer,
} from "../test-support.ts";

const { RangeResponse, PutResponse } = etcdserverpb;
const { NGHTTP2_REFUSED_STREAM } = constants;
const closers: (() => void)[] = [];

afterEach(() => {
  for (const close of closers.splice(0)) close();
});

async function server(handlers: FakeHandlers): Promise<string> {
  const { endpoint, stop } = await startFakeServer(handlers);
  closers.push(stop);
  return endpoint;
}

function client(options: ConstructorParameters<typeof Client>[0]): Client {
  const made = new Client(options);
  closers.push(() => made.close());
  return made;
}

const responding: FakeHandlers = {
  range: (_call, done) => done(null, RangeResponse.create({ header: headerAt(5), count: 1 })),
  put: (_call, done) => done(null, PutResponse.create({ header: headerAt(6) })),
};

test("reads and writes move on when an endpoint can't be reached", async () => {
  const { kv } = client({ endpoints: [await deadEndpoint(), await server(responding)] });
  for (let i = 0; i < 4; i++) {
    expect((await kv.get("a")).count).toBe(1);
    expect((await kv.put("a", "b")).header.revision).toBe(6);
  }
});

test("a stream and a login try many endpoints that are down until their deadline", async () => {
  const endpoints = await Promise.all(Array.from({ length: 60 }, deadEndpoint));
  const many = client({ endpoints, auth: { username: "a", password: "b" } });
  const late = { code: "DEADLINE_EXCEEDED" };
  await expect(many.authenticate({ timeoutMs: 1_500 })).rejects.toMatchObject(late);
  const parts = client({ endpoints }).kv.getStream("a", { timeoutMs: 1_500 });
  await expect(parts[Symbol.asyncIterator]().next()).rejects.toMatchObject(late);
});

test("a long write that a server turns away unread goes to the next", async () => {
  const refusing = createServer().listen(0, "127.0.0.1");
  refusing.on("stream", (stream) => stream.on("error", () => {}).close(NGHTTP2_REFUSED_STREAM));
  closers.push(() => refusing.close());
  await once(refusing, "listening");
  const { port } = refusing.address() as AddressInfo;
  const { kv } = client({ endpoints: [`127.0.0.1:${port}`, await server(responding)] });
  for (let i = 0; i < 4; i++) {
    expect((await kv.put("a", Buffer.alloc(1_200_000))).header.revision).toBe(6);
  }
});

test("requests go to the endpoints in turn", async () => {
  const counts = [0, 0];
  const endpoints = await Promise.all(
    counts.map((_, i) =>
      server({
        range: (_call, done) => {
          counts[i]!++;
          done(null, RangeResponse.create({ header: headerAt(1) }));
        },
      }),
    ),
  );
  const { kv } = client({ endpoints });
  // One that is slow to connect is left out until then.
  while (counts.includes(0)) await kv.get("a");
  counts.fill(0);
  for (let i = 0; i < 6; i++) await kv.get("a");
  expect(counts).toEqual([3, 3]);
});

test("a read is sent again after the status UNAVAILABLE, a write is not", async () => {
  const error = { code: status.UNAVAILABLE, details: "etcdserver: request timed out" };
  let puts = 0;
  const failing = await server({
    range: (_call, done) => done(error),
    put: (_call, done) => {
      puts++;
      done(error);
    },
  });
  const { kv } = client({ endpoints: [failing, await server(responding)] });
  expect((await kv.get("a")).count).toBe(1);
  await expect(kv.put("a", "b")).rejects.toMatchObject({
    code: "UNAVAILABLE",
    message: "etcdserver: request timed out",
    isUnsent: false,
  });
  expect(puts).toBe(1);
});

test("a deletion is not sent again, nor a transaction that may write", async () => {
  let writes = 0;
  const timeOut = (_call: unknown, done: (error: object) => void) => {
    writes++;
    done({ code: status.UNAVAILABLE, details: "etcdserver: request timed out" });
  };
  const { kv } = client({ endpoints: [await server({ deleteRange: timeOut, txn: timeOut })] });
  await expect(kv.delete("a")).rejects.toThrow("timed out");
  const txn = { success: [op.get("a")], failure: [op.put("a", "b")] };
  await expect(kv.txn(txn)).rejects.toThrow("timed out");
  expect(writes).toBe(2);
});

test("a stream of a range that breaks after its first part does not begin anew", async () => {
  let calls = 0;
  const rangeStream: FakeHandlers["rangeStream"] = (call) => {
    const rangeResponse = { kvs: [{ key: Buffer.from("a") }] };
    call.write(etcdserverpb.RangeStreamResponse.fromPartial({ rangeResponse }));
    if (calls++ === 0) setImmediate(() => breakStream(call));
    else call.end();
  };
  const { kv } = client({
    endpoints: [await server({ rangeStream }), await server({ rangeStream })],
  });
  const parts = kv.getStream("a")[Symbol.asyncIterator]();
  await parts.next();
  await expect(parts.next()).rejects.toMatchObject({ code: "UNAVAILABLE" });
});

test("a deadline ends the attempts and keeps the reason", async () => {
  const { kv } = client({ endpoints: [await deadEndpoint()] });
  await expect(kv.put("a", "b", { timeoutMs: 2_000 })).rejects.toMatchObject({
    code: "DEADLINE_EXCEEDED",
    message: "context deadline exceeded",
    cause: { code: "UNAVAILABLE", isUnsent: true },
  });
});

test("a stale token is renewed once and the request sent again", async () => {
  let issued = 0;
  const tokens: string[] = [];
  const endpoint = await server({
    authenticate: (_call, done) => {
      issued++;
      const token = `token-${issued}`;
      done(null, etcdserverpb.AuthenticateResponse.create({ header: headerAt(1), token }));
    },
    range: (call, done) => {
      const token = String(call.metadata.get("token")[0]);
      tokens.push(token);
      if (token !== "token-2") {
        done({ code: status.UNAUTHENTICATED, details: "etcdserver: invalid auth token" });
      } else {
        done(null, RangeResponse.create({ header: headerAt(1), count: 1 }));
      }
    },
  });
  const auth = { username: "root", password: "secret" };
  const { kv } = client({ endpoints: [endpoint], auth });
  expect((await kv.get("a")).count).toBe(1);
  expect((await kv.get("a")).count).toBe(1);
  expect(tokens).toEqual(["token-1", "token-2", "token-2"]);
});

test.each([
  ["revision of auth store is old", 1 + limits.tokenRenewalsMax],
  ["invalid auth token", 2],
])("a call, a stream and a watch that are told '%s' log in %i times", async (text, times) => {
  let logins = 0;
  const refusal = { code: status.INVALID_ARGUMENT, details: `etcdserver: ${text}` };
  const endpoint = await server({
    authenticate: (_call, done) =>
      done(null, etcdserverpb.AuthenticateResponse.create({ token: `token-${++logins}` })),
    put: (_call, done) => done(refusal),
    rangeStream: (call) => call.emit("error", refusal),
    watch: (stream) => {
      const ended = { created: true, canceled: true, cancelReason: refusal.details };
      stream.on("error", () => undefined);
      stream.on("data", () => stream.write(etcdserverpb.WatchResponse.create(ended)));
    },
  });
  const calls: ((client: Client) => Promise<unknown>)[] = [
    ({ kv }) => kv.put("a", "b"),
    ({ kv }) => kv.getStream("a").next(),
    (watching) => watching.watch("a").changes().next(),
  ];
  for (const call of calls) {
    logins = 0;
    const made = client({ endpoints: [endpoint], auth: { username: "u", password: "p" } });
    await expect(call(made)).rejects.toThrow(text);
    expect(logins).toBe(times);
  }
});

test("after users were enabled, all calls under way share one login", async () => {
  let isEnabled = false;
  let logins = 0;
  const endpoint = await server({
    authenticate: (_call, done) => {
      const details = "etcdserver: authentication is not enabled";
      if (!isEnabled) done({ code: status.FAILED_PRECONDITION, details });
      else done(null, etcdserverpb.AuthenticateResponse.create({ token: `token-${++logins}` }));
    },
    range: (call, done) => {
      const details = "etcdserver: user name is empty";
      if (!isEnabled || call.metadata.get("token").length > 0) responding.range!(call, done);
      else done({ code: status.INVALID_ARGUMENT, details });
    },
  });
  const { kv } = client({ endpoints: [endpoint], auth: { username: "u", password: "p" } });
  await kv.get("a");
  isEnabled = true;
  await Promise.all(Array.from({ length: 20 }, () => kv.get("a")));
  expect(logins).toBe(1);
});

test.each([
  { code: status.UNAVAILABLE, details: "etcdserver: no leader" },
  { code: status.FAILED_PRECONDITION, details: "etcdserver: rpc not supported for learner" },
])("a write that is refused with $details goes to the next", async (refusal) => {
  const refusing = await server({ put: (_call, done) => done(refusal) });
  const { kv } = client({ endpoints: [refusing, await server(responding)] });
  for (let i = 0; i < 4; i++) expect((await kv.put("a", "b")).header.revision).toBe(6);
});

test("a range may have more pairs than a function takes arguments", async () => {
  const {
    kvs: [pair],
    ...rest
  } = RangeResponse.create({ header: headerAt(1), kvs: [{}] });
  const kvs = Array(200_000).fill({ ...pair, key: Buffer.from("n/k") });
  const endpoint = await server({ range: (_call, done) => done(null, { ...rest, kvs }) });
  const found = await client({ endpoints: [endpoint] })
    .namespace("n/")
    .kv.get("k");
  expect([found.kvs.length, String(found.kvs.at(-1)?.key)]).toEqual([200_000, "k"]);
});

test("a stream of a range that is left early ends its call", async () => {
  let isCancelled = false;
  const endpoint = await server({
    rangeStream: (call) => {
      call.on("cancelled", () => {
        isCancelled = true;
      });
      call.write({ rangeResponse: RangeResponse.create({ header: headerAt(1) }) });
    },
  });
  for await (const _ of client({ endpoints: [endpoint] }).kv.getStream("a")) break;
  await expect.poll(() => isCancelled).toBe(true);
});

test("a peer URL that would crash etcd is not sent", async () => {
  const { cluster } = client({ endpoints: [await deadEndpoint()] });
  const update = cluster.memberUpdate(1n, ["http://a:2380", "http://b:2380/"]);
  await expect(update).rejects.toThrow('"http://b:2380/" is no peer URL');
});

test("a signal ends a call under way", async () => {
  const endpoint = await server({ range: () => undefined });
  const { kv } = client({ endpoints: [endpoint] });
  const controller = new AbortController();
  const pending = kv.get("a", { signal: controller.signal });
  setImmediate(() => controller.abort());
  const canceled = { code: "CANCELLED", message: "context canceled" };
  await expect(pending).rejects.toMatchObject(canceled);
});

test("a closed client refuses, and options without an endpoint are refused", async () => {
  const closed = client({ endpoints: [await deadEndpoint()] });
  closed.close();
  await expect(closed.kv.get("a")).rejects.toMatchObject({ code: "CLOSED" });
  expect(() => new Client({ endpoints: [] })).toThrow("etcdclient: no available endpoints");
});

test("a write is not sent any more once its caller has given up", async () => {
  const controller = new AbortController();
  let puts = 0;
  const endpoint = await server({
    // The caller gives up while its token is fetched.
    authenticate: (_call, done) => {
      controller.abort();
      done(null, etcdserverpb.AuthenticateResponse.create({ header: headerAt(1), token: "t" }));
    },
    put: (_call, done) => {
      puts++;
      done(null, PutResponse.create({ header: headerAt(6) }));
    },
  });
  const { kv } = client({ endpoints: [endpoint], auth: { username: "u", password: "p" } });
  const pending = kv.put("a", "b", { signal: controller.signal });
  await expect(pending).rejects.toMatchObject({ code: "CANCELLED" });
  expect((await kv.put("a", "b")).header.revision).toBe(6);
  expect(puts).toBe(1);
});

test("a caller that gives up does not cost other calls their token", async () => {
  let logins = 0;
  const endpoint = await server({
    authenticate: (_call, done) => {
      // The first login never gets a response.
      if (logins++ === 0) return;
      done(null, etcdserverpb.AuthenticateResponse.create({ header: headerAt(1), token: "t" }));
    },
    range: (_call, done) => done(null, RangeResponse.create({ header: headerAt(1), count: 1 })),
  });
  const { kv } = client({ endpoints: [endpoint], auth: { username: "u", password: "p" } });
  // Its login must reach the server in this time, or the other one is left without a response.
  const first = kv.get("a", { timeoutMs: 5_000 });
  const second = kv.get("a");
  await expect(first).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" });
  expect((await second).count).toBe(1);
  expect(logins).toBe(2);
});

test("a call that waits for another call's login keeps its own timeout and signal", async () => {
  const endpoint = await server({ authenticate: () => undefined });
  const { kv } = client({ endpoints: [endpoint], auth: { username: "u", password: "p" } });
  kv.get("a").catch(() => undefined);
  await expect(kv.get("a", { timeoutMs: 50 })).rejects.toMatchObject({ code: "DEADLINE_EXCEEDED" });
  const signal = AbortSignal.timeout(50);
  await expect(kv.get("a", { signal })).rejects.toMatchObject({ code: "CANCELLED" });
});

test("a timeout too long for gRPC means no timeout", async () => {
  const { kv } = client({ endpoints: [await server(responding)] });
  await expect(kv.get("a", { timeoutMs: Number.MAX_SAFE_INTEGER })).resolves.toBeDefined();
});

test("a read goes on at the next endpoint, however late the first has failed", async () => {
  let calls = 0;
  const range: typeof responding.range = (call, done) => {
    if (calls++ > 0) responding.range!(call, done);
    else setTimeout(() => done({ code: status.UNAVAILABLE, details: "gone" }), 300);
  };
  const endpoints = [await server({ range }), await server({ range })];
  await client({ endpoints, dialTimeoutMs: 200 }).kv.get("a");
  expect(calls).toBe(2);
});

test("a lock that is given up does not wait its TTL for a server that stands still", async () => {
  const giveUp = new AbortController();
  const revocations: { getDeadline(): Date | number }[] = [];
  const granted = etcdserverpb.LeaseGrantResponse.create({
    header: headerAt(1),
    ID: 1n,
    TTL: 3600,
  });
  const endpoint = await server({
    leaseGrant: (_call, done) => done(null, granted),
    leaseKeepAlive: (stream) => void stream.on("error", () => undefined),
    txn: () => giveUp.abort(),
    leaseRevoke: (call) => void revocations.push(call),
  });
  const locked = client({ endpoints: [endpoint] }).lock("l", { signal: giveUp.signal });
  await expect(locked).rejects.toMatchObject({ code: "CANCELLED" });
  expect(Number(revocations[0]!.getDeadline())).toBeGreaterThan(Date.now() + 600_000);
});

test("requests under way fail when the client is closed", async () => {
  const range = vi.fn();
  const made = client({ endpoints: [await server({ range })] });
  const pending = made.kv.get("a");
  await expect.poll(() => range).toHaveBeenCalled();
  made.close();
  await expect(pending).rejects.toMatchObject({ code: "CLOSED" });
});
