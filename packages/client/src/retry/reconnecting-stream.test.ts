import { status } from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { expect, onTestFinished, test } from "vitest";
import { Client } from "../client.ts";
import type { ClientOptions } from "../client-options.ts";
import { Session } from "../concurrency/session.ts";
import {
  breakStream,
  deadEndpoint,
  type FakeHandlers,
  headerAt,
  startFakeServer,
} from "../test-support.ts";

const { LeaseGrantResponse, LeaseRevokeResponse, RangeResponse } = etcdserverpb;
const range: FakeHandlers["range"] = (_call, done) => done(null, RangeResponse.create());

async function server(handlers: FakeHandlers): Promise<string> {
  const { endpoint, stop } = await startFakeServer(handlers);
  onTestFinished(stop);
  return endpoint;
}

function client(options: ClientOptions): Client {
  const made = new Client(options);
  onTestFinished(() => made.close());
  return made;
}

test("a broken stream goes to the next endpoint, whatever calls come between", async () => {
  const asked: string[] = [];
  const named = (name: string) =>
    server({
      range,
      watch(stream) {
        stream.on("error", () => undefined);
        asked.push(name);
        breakStream(stream);
      },
    });
  const clock = new SimulatedClock();
  const made = client({ endpoints: [await named("a"), await named("b")], clock });
  made.watch("k");
  await expect.poll(() => asked).toEqual(["a", "b", "a"]);
  // An odd number of them, so that it is the first endpoint's turn again.
  for (let i = 0; i < 5; i++) await made.kv.get("k");
  clock.advance(50);
  await expect.poll(() => asked).toEqual(["a", "b", "a", "b"]);
});

test("a stream passes over an endpoint that refuses, without a wait", async () => {
  let streams = 0;
  const live = await server({
    watch: (stream) => stream.on("error", () => undefined) && streams++,
  });
  client({ endpoints: [await deadEndpoint(), live], clock: new SimulatedClock() }).watch("k");
  await expect.poll(() => streams).toBe(1);
});

test("a stream of renewals is opened again four times a second", async () => {
  let streams = 0;
  const endpoint = await server({
    range,
    leaseKeepAlive(stream) {
      stream.on("error", () => undefined);
      streams++;
      breakStream(stream);
    },
  });
  const clock = new SimulatedClock();
  const made = client({ endpoints: [endpoint], clock });
  made.lease.keepAlive(5n, { ttlSeconds: 60 });
  // The second stream opens without a wait.
  for (let count = 2; count <= 7; count++) {
    await expect.poll(() => streams, { interval: 5 }).toBe(count);
    // Its response comes behind the stream's end.
    await made.kv.get("k");
    clock.advance(250);
  }
});

test("a lease outlives a leader of etcd that is no primary lessor for a moment", async () => {
  let streams = 0;
  const endpoint = await server({
    leaseKeepAlive(stream) {
      stream.on("error", () => undefined);
      if (streams++ === 0) stream.emit("error", new Error("not a primary lessor"));
      else stream.write({ header: headerAt(1), ID: 5n, TTL: 60 });
    },
  });
  const kept = client({ endpoints: [endpoint] }).lease.keepAlive(5n, { ttlSeconds: 60 });
  expect((await kept[Symbol.asyncIterator]().next()).value).toMatchObject({ TTL: 60 });
});

test.each([
  ["context deadline exceeded", status.DEADLINE_EXCEEDED],
  ["etcdserver: too many requests", status.UNKNOWN],
])("a watch outlives a login that ends with: %s", async (details, code) => {
  let [logins, streams] = [0, 0];
  const endpoint = await server({
    authenticate: (_call, done) =>
      logins++ === 0 ? done({ code, details }) : done(null, { header: headerAt(1), token: "t" }),
    watch: (stream) => stream.on("error", () => undefined) && streams++,
  });
  client({ endpoints: [endpoint], auth: { username: "u", password: "p" } }).watch("k");
  await expect.poll(() => streams).toBe(1);
});

test("a watch that is cancelled at once leaves no stream behind", async () => {
  let open = 0;
  const endpoint = await server({
    range,
    watch(stream) {
      open++;
      stream.on("error", () => undefined);
      stream.once("cancelled", () => open--);
    },
  });
  const made = client({ endpoints: [endpoint] });
  await made.kv.get("k");
  made.watch("k").cancel();
  for (let i = 0; i < 2; i++) await made.kv.get("k");
  await expect.poll(() => open).toBe(0);
});

test.each([
  ["Connection dropped", status.UNAVAILABLE],
  ["etcdserver: leader changed", status.UNAVAILABLE],
  ["etcdserver: too many requests", status.UNKNOWN],
  ["raft proposal dropped", status.UNKNOWN],
  ["etcdserver: revision of auth store is old", status.INVALID_ARGUMENT],
])("the end of a session outlives: %s", async (details, code) => {
  let revokes = 0;
  const endpoint = await server({
    leaseGrant: (_call, done) =>
      done(null, LeaseGrantResponse.create({ header: headerAt(1), ID: 5n, TTL: 60 })),
    leaseKeepAlive: (stream) => stream.on("error", () => undefined),
    leaseRevoke(_call, done) {
      if (revokes++ === 0) done({ code, details });
      else done(null, LeaseRevokeResponse.create({ header: headerAt(2) }));
    },
  });
  await Session.use(client({ endpoints: [endpoint] }).namespace("a/"), {}, (session) =>
    session.end(),
  );
  expect(revokes).toBe(2);
});
