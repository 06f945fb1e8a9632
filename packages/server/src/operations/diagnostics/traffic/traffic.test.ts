import { etcdserverpb as pb, v3electionpb } from "@kvorum/api";
import { createPrng } from "@kvorum/base";
import { Status } from "@kvorum/grpc";
import { expect, test } from "vitest";
import { encoded, observed, peerAt, rangeOf } from "../testing/observed.ts";
import { trafficLimits } from "./limits.ts";
import { TopTable } from "./top-table.ts";
import type { TrafficReport } from "./traffic.ts";

const key = Buffer.from("/jobs/1");
const put = encoded(pb.PutRequest, { key, value: Buffer.from("v") });
const watchOf = (key: string) =>
  encoded(pb.WatchRequest, {
    requestUnion: { $case: "createRequest", value: { key: Buffer.from(key) } },
  });

function prefixes(
  { prefixes }: TrafficReport,
  field: "requests" | "watchers" | "sentBytes" = "requests",
) {
  const name = (row: (typeof prefixes)[0]) =>
    row.others ? "others" : Buffer.from(row.prefix).toString();
  return Object.fromEntries(prefixes.map((row) => [name(row), row[field]]));
}

test("counts requests, bytes and errors by client, method and prefix", async () => {
  const { ask, report } = observed();
  for (let i = 0; i < 3; i++) ask("KV/Put", put, { metadata: { token: "ann" }, sentBytes: 10 });
  ask("KV/Range", rangeOf("/a/b"), { code: Status.PERMISSION_DENIED });
  ask("Cluster/MemberList", Buffer.alloc(0), { peer: peerAt("::ffff:10.0.0.1") });
  const found = await report();
  const ann = { requests: 3, receivedBytes: 3 * put.length, sentBytes: 30, errors: 0 };
  expect(found).toMatchObject({ approximate: false, total: { requests: 5, errors: 1 } });
  expect(found.clients).toMatchObject([
    { address: "10.0.0.1", user: "ann", ...ann },
    { address: "10.0.0.1", user: "", requests: 2, errors: 1 },
  ]);
  expect(found.methods[0]).toMatchObject({ method: "KV/Put", ...ann });
  expect(prefixes(found)).toEqual({ "/jobs/": 3, "/a/": 1, others: 1 });
});

test.each([
  ["/registry/pods/default/web/x", "/registry/pods/default/"],
  ["/registry/pods/", "/registry/pods/"],
  ["a/b", "a/"],
  ["/flat", "/flat"],
  ["k".repeat(20_000), "k".repeat(trafficLimits.prefixBytesMax)],
])("a key counts for its prefix (%#)", async (key, prefix) => {
  const { ask, report } = observed();
  ask("KV/Range", rangeOf(key));
  expect(prefixes(await report())).toEqual({ [prefix]: 1 });
});

test("finds the key of a transaction and of an election", async () => {
  const { ask, report } = observed();
  const op = ($case: string) => ({ request: { $case, value: { key } } });
  ask("KV/Txn", encoded(pb.TxnRequest, { compare: [{ result: 1, target: 2, key }] }));
  for (const kind of ["requestPut", "requestRange", "requestDeleteRange"]) {
    ask("KV/Txn", encoded(pb.TxnRequest, { success: [op(kind)] }));
  }
  ask("Election/Resign", encoded(v3electionpb.ResignRequest, { leader: { name: key } }));
  expect(prefixes(await report())).toEqual({ "/jobs/": 5 });
});

test("any bytes may be a request", async () => {
  const { ask, report } = observed({ isAudited: true, isDebug: true });
  const prng = createPrng(84);
  const valid = encoded(pb.TxnRequest, {
    compare: [{ key }],
    success: [{ request: { $case: "requestPut", value: { key } } }],
  });
  const methods = ["KV/Txn", "KV/Put", "KV/Range", "Maintenance/Alarm", "Auth/RoleGrantPermission"];
  for (let i = 0; i < 2_000; i++) {
    const bytes = Buffer.from(valid.subarray(0, 1 + prng.below(valid.length)));
    bytes[prng.below(bytes.length)] = prng.below(256);
    ask(methods[i % methods.length]!, bytes, { code: Status.INTERNAL });
  }
  expect((await report()).total).toMatchObject({ requests: 2_000, errors: 2_000 });
});

test("forgets what is older than a minute", async () => {
  const { ask, report, clock } = observed();
  ask("KV/Put", put);
  clock.advance(30_000);
  ask("KV/Put", put);
  expect(await report()).toMatchObject({ windowMs: 30_000, total: { requests: 2 } });
  clock.advance(32_000);
  const later = await report();
  expect(later).toMatchObject({ windowMs: 57_000, clients: [{ requests: 1 }] });
  expect(prefixes(later)).toEqual({ "/jobs/": 1 });
});

test("the console's mark moves reads to their own row, and hides no write", async () => {
  const { ask, report } = observed();
  const marked = { metadata: { "kvorum-console": "1" } };
  const txn = ($case: string) =>
    encoded(pb.TxnRequest, { failure: [{ request: { $case, value: { key } } }] });
  ask("KV/Range", rangeOf("/a/b"), marked);
  ask("KV/Txn", txn("requestRange"), marked);
  ask("Diagnostics/Traffic", Buffer.alloc(0));
  ask("KV/Put", put, marked);
  ask("KV/Txn", txn("requestDeleteRange"), marked);
  const found = await report();
  expect(found).toMatchObject({ console: { requests: 3 }, total: { requests: 2 } });
  expect(found.methods.map(({ method }) => method).sort()).toEqual(["KV/Put", "KV/Txn"]);
});

test("a watch counts while it is open, and its bytes for one prefix only", async () => {
  const { begin, report } = observed();
  const open = (keys: string[]) => {
    const { record } = begin("Watch/Watch");
    record.watches({ watchedKeys: () => keys });
    for (const key of keys) record.received(watchOf(key));
    record.sent(100);
    return record;
  };
  const streams = [open(["/a/1", "/a/2"]), open(["/a/3", "/b/1"])];
  const found = await report();
  expect(found.clients).toMatchObject([{ requests: 4, watchers: 4, sentBytes: 200 }]);
  expect(prefixes(found, "watchers")).toEqual({ "/a/": 3, "/b/": 1, others: 0 });
  expect(prefixes(found, "sentBytes")).toEqual({ "/a/": 100, "/b/": 0, others: 100 });
  for (const stream of streams) stream.ended(Status.CANCELLED, "", 0);
  expect((await report()).total).toMatchObject({ watchers: 0, errors: 0, sentBytes: 200 });
});

test("heavy clients and prefixes show among very many light ones", async () => {
  const { ask, report } = observed();
  const [busy, bulky] = [peerAt("busy"), peerAt("bulky")];
  for (let i = 0; i < 20_000; i++) {
    ask("KV/Range", rangeOf(`/users/${i}/name`), { peer: peerAt(`light-${i}`) });
    if (i >= 10_000 && i % 10 === 0) ask("KV/Put", put, { peer: busy });
    if (i === 15_000) ask("KV/Range", rangeOf("/x"), { peer: bulky, sentBytes: 1e9 });
  }
  const found = await report(5);
  expect(found).toMatchObject({ approximate: true, total: { requests: 21_001 } });
  expect(found.clients[0]).toMatchObject({ address: "busy", requests: 1_000 });
  expect(found.clients).toContainEqual(expect.objectContaining({ address: "bulky" }));
  expect(found.clients.reduce((sum, { requests }) => sum + requests, 0)).toBe(21_001);
  expect(prefixes(found)["/users/"]).toBeGreaterThan(16_000);
  expect(prefixes(found)["/jobs/"]).toBeGreaterThan(700);
});

test("a busy connection is sampled, but its errors, its large calls and other clients are exact", async () => {
  const { ask, report } = observed();
  const [range, quiet] = [rangeOf("/a/b"), peerAt("quiet")];
  for (let i = 0; i < 20_000; i++) {
    ask("KV/Put", put);
    ask("KV/Range", range);
    if (i % 2_000 !== 0) continue;
    ask("KV/Txn", put, { code: Status.INTERNAL });
    ask("KV/DeleteRange", range, { sentBytes: 1e6 });
    ask("KV/Put", put, { peer: quiet });
  }
  const { approximate, clients, methods } = await report();
  const requestsOf = (name: string) => methods.find(({ method }) => method === name)!.requests;
  expect(approximate).toBe(true);
  expect(clients).toMatchObject([{ errors: 10, sentBytes: 1e7 }, { requests: 10 }]);
  expect(Math.abs(clients[0]!.requests - 40_020)).toBeLessThan(trafficLimits.sampleGapMax);
  expect(requestsOf("KV/Put") / requestsOf("KV/Range")).toBeCloseTo(1, 0);
});

test("a table stays within its limit, and admits a late heavy name", () => {
  const table = new TopTable({ id: 1, rowsMax: 16 });
  for (let i = 0; i < 12; i++) table.rowOf(`early-${i}`).requests += 100;
  for (let i = 0; i < 5_000; i++) {
    table.rowOf(`light-${i}`).requests++;
    if (i % 4 === 0) table.rowOf("late").requests++;
  }
  expect([...table.rows()].length).toBeLessThanOrEqual(16);
  expect(table.rowOf("late").requests).toBeGreaterThan(1_000);
});
