import { status } from "@grpc/grpc-js";
import { etcdserverpb } from "@kvorum/api";
import { expect, onTestFinished, test } from "vitest";
import { Client } from "../client.ts";
import { headerAt, startFakeServer } from "../test-support.ts";

const { LeaseGrantResponse, LeaseRevokeResponse, PutResponse, RangeResponse, TxnResponse } =
  etcdserverpb;
const header = headerAt(7);
const own = { key: Buffer.from("l/5"), createRevision: 7 };

/** A client of a server that refuses calls when it is told to, and has no other candidate. */
async function clientOf(refusal: () => string | undefined): Promise<Client> {
  const responding =
    <Request, Response>(responseTo: (request: Request) => Response) =>
    (call: { request: Request }, done: (error: object | null, response?: Response) => void) => {
      const details = refusal();
      if (details === undefined) done(null, responseTo(call.request));
      else done({ code: status.UNKNOWN, details });
    };
  const { endpoint, stop } = await startFakeServer({
    leaseGrant: responding(() => LeaseGrantResponse.create({ header, ID: 5n, TTL: 60 })),
    leaseKeepAlive: (stream) => stream.on("error", () => undefined),
    leaseRevoke: (_call, done) => done(null, LeaseRevokeResponse.create({ header })),
    put: responding(() => PutResponse.create({ header })),
    txn: responding(({ success }: etcdserverpb.TxnRequest) => {
      const put = { $case: "responsePut", value: {} } as const;
      const get = { $case: "responseRange", value: {} } as const;
      const responses = [put, get].slice(0, success.length).map((response) => ({ response }));
      return TxnResponse.create({ header, succeeded: true, responses });
    }),
    range: responding(({ maxCreateRevision }: etcdserverpb.RangeRequest) =>
      RangeResponse.create({ header, kvs: maxCreateRevision === 0 ? [own] : [] }),
    ),
  });
  const client = new Client({ endpoints: [endpoint] });
  onTestFinished(() => {
    client.close();
    stop();
  });
  return client;
}

function everyOther(details: string): () => string | undefined {
  let calls = 0;
  return () => (calls++ % 2 === 0 ? details : undefined);
}

test.each([
  ["lock", (client: Client) => client.lock("l")],
  ["tryLock", (client: Client) => client.tryLock("l")],
  ["campaign", (client: Client) => client.election("l").campaign("v")],
])("%s outlives a refusal of each of its calls", async (_name, take) => {
  const client = await clientOf(everyOther("etcdserver: too many requests"));
  expect(await take(client)).toMatchObject({ createRevision: 7 });
});

test("an observer outlives a read that is turned away", async () => {
  const client = await clientOf(everyOther("etcdserver: too many requests"));
  expect((await client.election("l").observe().next()).value?.kv.createRevision).toBe(7);
});

test("a paged list outlives a refusal, but not its own time-out", async () => {
  const client = await clientOf(everyOther("etcdserver: too many requests"));
  expect(await Array.fromAsync(client.kv.pages("l/"))).toMatchObject([{ kvs: [own] }]);
  const busy = await clientOf(() => "etcdserver: too many requests");
  await expect(busy.kv.pages("l/", { timeoutMs: 200 }).next()).rejects.toThrow();
});

test("a lock outlives proposals that were dropped", async () => {
  const client = await clientOf(everyOther("raft proposal dropped"));
  expect(await client.tryLock("l")).toMatchObject({ createRevision: 7 });
});

test("the caller's signal ends the tries, and so does any other error", async () => {
  const giveUp = new AbortController();
  let calls = 0;
  const busy = await clientOf(() => {
    if (++calls === 2) giveUp.abort();
    return "etcdserver: too many requests";
  });
  const { signal } = giveUp;
  await expect(busy.lock("l", { signal })).rejects.toMatchObject({ code: "CANCELLED" });
  const broken = await clientOf(everyOther("something else"));
  await expect(broken.lock("l")).rejects.toThrow("something else");
});
