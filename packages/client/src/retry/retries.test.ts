import { status } from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { expect, onTestFinished, test, vi } from "vitest";
import { Client } from "../client.ts";
import { limits } from "../limits.ts";
import { deadEndpoint, type FakeHandlers, headerAt, startFakeServer } from "../test-support.ts";

const { PutResponse, RangeResponse, TxnResponse, WatchResponse } = etcdserverpb;
const NO_LEADER = { code: status.UNAVAILABLE, details: "etcdserver: no leader" };

/** A client that has three tries. */
async function clientOf(handlers: FakeHandlers, ...before: string[]): Promise<Client> {
  const { endpoint, stop } = await startFakeServer(handlers);
  const client = new Client({ endpoints: [...before, endpoint] });
  const { attemptsMax } = limits;
  Object.assign(limits, { attemptsMax: 3 });
  onTestFinished(() => {
    Object.assign(limits, { attemptsMax });
    client.close();
    stop();
  });
  return client;
}

test("attempts that reached no server use up no tries", async () => {
  let puts = 0;
  const put: FakeHandlers["put"] = (_call, done) =>
    ++puts < 3 ? done(NO_LEADER) : done(null, PutResponse.create({ header: headerAt(2) }));
  const client = await clientOf({ put }, await deadEndpoint());
  await client.kv.put("k", "v", { timeoutMs: 30_000 });
  expect(puts).toBe(3);
});

test("a lease is asked for again after a time-out, unless it has an id", async () => {
  let grants = 0;
  const { lease } = await clientOf({
    leaseGrant(_call, done) {
      if (++grants < 3)
        done({ code: status.UNAVAILABLE, details: "etcdserver: request timed out" });
      else done(null, { header: headerAt(1), ID: 5n, TTL: 60, error: "" });
    },
  });
  await expect(lease.grant(60, { id: 5n })).rejects.toThrow("timed out");
  expect((await lease.grant(60, { timeoutMs: 30_000 })).ID).toBe(5n);
});

test("an observer of an election outlasts any time without a leader", async () => {
  let reads = 0;
  const client = await clientOf({
    range(_call, done) {
      const kvs = [{ key: Buffer.from(`e/${++reads}`) }];
      if (reads > 1 && reads < 6) done(NO_LEADER);
      else done(null, RangeResponse.fromPartial({ header: headerAt(1), kvs }));
    },
    watch(stream) {
      stream.on("error", () => undefined);
      stream.on("data", ({ requestUnion }: etcdserverpb.WatchRequest) => {
        if (requestUnion?.$case !== "createRequest") return;
        const to = { header: headerAt(2), watchId: requestUnion.value.watchId };
        stream.write(WatchResponse.fromPartial({ ...to, created: true }));
        stream.write(WatchResponse.fromPartial({ ...to, events: [{ type: 1, kv: {} }] }));
      });
    },
  });
  const leaders: string[] = [];
  for await (const { kv } of client.election("e").observe()) {
    if (leaders.push(String(kv.key)) === 2) break;
  }
  expect(leaders).toEqual(["e/1", "e/6"]);
});

test("a lock is released however many tries that takes without a leader", async () => {
  let revokes = 0;
  const header = headerAt(7);
  const put = { $case: "responsePut", value: {} } as const;
  const get = { $case: "responseRange", value: {} } as const;
  const responses = [put, get].map((response) => ({ response }));
  const client = await clientOf({
    leaseGrant: (_call, done) => done(null, { header, ID: 5n, TTL: 60, error: "" }),
    leaseKeepAlive: (stream) => stream.on("error", () => undefined),
    txn: (_call, done) => done(null, TxnResponse.create({ header, succeeded: true, responses })),
    range: (_call, done) => done(null, RangeResponse.create({ header })),
    leaseRevoke: (_call, done) => (++revokes < 5 ? done(NO_LEADER) : done(null, { header })),
  });
  await (await client.tryLock("l"))!.unlock();
  expect(revokes).toBe(5);
});

test.for(["lock", "leadership"])(
  "a %s that `await using` can't release hides no error",
  async (kind) => {
    const warning = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    onTestFinished(() => warning.mockRestore());
    const header = headerAt(7);
    const client = await clientOf({
      leaseGrant: (_call, done) => done(null, { header, ID: 5n, TTL: 60, error: "" }),
      leaseKeepAlive: (stream) => stream.on("error", () => undefined),
      txn: (_call, done) => done(null, TxnResponse.create({ header, succeeded: true, responses })),
      put: (_call, done) => done(null, PutResponse.create({ header })),
      // No earlier key is in the queue.
      range: ({ request }, done) =>
        done(null, RangeResponse.create({ header, kvs: request.keysOnly ? [] : kvs })),
      leaseRevoke: (_call, done) => done({ code: status.PERMISSION_DENIED, details: `no ${kind}` }),
    });
    const kvs = [{ key: Buffer.from("e/5"), createRevision: 7, lease: 5n }];
    const responses = [
      { response: { $case: "responsePut" as const, value: { header } } },
      { response: { $case: "responseRange" as const, value: { kvs } } },
    ];
    const own = new Error("the program's own");
    const program = async () => {
      await using _held = await (kind === "lock"
        ? client.lock("e")
        : client.election("e").campaign(""));
      throw own;
    };
    await expect(program()).rejects.toBe(own);
    expect(warning.mock.calls.join()).toMatch(new RegExp(`could not be released.*no ${kind}`));
  },
);

/** Many puts have been refused once by a member without a leader; the client's clock stands still. */
async function refusedPuts(options: Parameters<Client["kv"]["put"]>[2] = {}) {
  const member = { hasLeader: false, puts: 0, refusal: NO_LEADER };
  const { endpoint, stop } = await startFakeServer({
    put(_call, done) {
      member.puts++;
      if (member.hasLeader) done(null, PutResponse.create({ header: headerAt(2) }));
      else done(member.refusal);
    },
  });
  const clock = new SimulatedClock();
  const client = new Client({ endpoints: [endpoint], clock, requestTimeoutMs: Infinity });
  onTestFinished(() => void [client.close(), stop()]);
  const pauses = vi.spyOn(clock, "after");
  const calls = Array.from({ length: MANY }, () =>
    client.kv.put("k", "v", options).then(
      () => "OK",
      ({ code }) => code,
    ),
  );
  /** Waits until that many attempts have come back and begun their pause. */
  const refused = (count: number) =>
    expect
      .poll(() => pauses.mock.calls.filter(([ms]) => ms! <= 2 * limits.retryWaitMs).length)
      .toBe(count);
  await refused(MANY);
  clock.advance(limits.retryWaitMs);
  await refused(MANY + limits.retriesAtOnceMax);
  const outcomes = async () => {
    clock.advance(limits.retryWaitMsMax);
    return new Set(await Promise.all(calls));
  };
  return { member, client, outcomes };
}

const MANY = 8 * limits.retriesAtOnceMax;

test("without a leader few of many calls are repeated, and all once one is served", async () => {
  const { member, outcomes } = await refusedPuts();
  expect(member.puts).toBe(MANY + limits.retriesAtOnceMax);
  member.hasLeader = true;
  expect(await outcomes()).toEqual(new Set(["OK"]));
});

test("a response to a new call lets the waiting ones go on", async () => {
  const { member, client } = await refusedPuts();
  member.refusal = { code: status.NOT_FOUND, details: "etcdserver: requested lease not found" };
  await expect(client.kv.put("k", "v")).rejects.toThrow("not found");
  await expect.poll(() => member.puts).toBe(2 * MANY + 1);
});

test("a learner's refusal does not let the waiting calls go on", async () => {
  const { member, client } = await refusedPuts();
  const details = "etcdserver: rpc not supported for learner";
  member.refusal = { code: status.FAILED_PRECONDITION, details };
  for (let i = 0; i < 2; i++) await expect(client.kv.put("k", "v")).rejects.toThrow("learner");
  expect(member.puts).toBe(MANY + limits.retriesAtOnceMax + 2);
});

test("calls that wait for their turn end with their signal, and with the client", async () => {
  const stop = new AbortController();
  const [aborted, closed] = [await refusedPuts({ signal: stop.signal }), await refusedPuts()];
  stop.abort();
  closed.client.close();
  expect(await aborted.outcomes()).toEqual(new Set(["CANCELLED"]));
  expect(await closed.outcomes()).toEqual(new Set(["CLOSED"]));
});
