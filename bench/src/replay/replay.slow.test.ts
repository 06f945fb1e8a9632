import * as fs from "node:fs";
import { join } from "node:path";
import { mvccpb } from "@kvorum/api";
import { scratchDirectory } from "@kvorum/base/testing";
import { encodeRevisionKey } from "@kvorum/mvcc";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { shortenAdvice } from "../advise/test-script.ts";
import { runCommand } from "../commands/run-command.ts";
import type { Comparison } from "../compare/run-record.ts";
import { startServer } from "../compare/servers/server-process.ts";
import { kvorumTarget } from "../compare/servers/target.ts";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { readMetrics } from "../load/server-metrics.ts";
import { planGrowth } from "../snapshot/growth.ts";
import { type Change, saveSnapshot, times } from "../snapshot/test-snapshots.ts";
import { RpcClient, withClient } from "../workloads/rpc-client.ts";
import { openWatch } from "../workloads/watch/watching.ts";
import { readChangeLog } from "./change-log.ts";
import { ExpectedStore } from "./expected-store.ts";
import { runInKeyOrder } from "./key-order.ts";
import { largestResource, listResource } from "./list-resource.ts";
import { Player } from "./player.ts";
import { RECORDED_METRICS, withRecording } from "./recording.ts";
import { planReplay } from "./replay-plan.ts";
import { readTraffic } from "./traffic.ts";
import { planWatches } from "./watch-plan.ts";

let directory: string;
let file: string;
beforeEach(() => {
  directory = scratchDirectory("replay");
  file = join(directory, "snapshot.db");
});
afterEach(() => {
  vi.restoreAllMocks();
});

/** Saves a snapshot that is compacted after `older`, which must have a revision each. */
function save(older: readonly Change[], newer: readonly Change[]): Promise<void> {
  const revision = encodeRevisionKey(older.length + 1, 0);
  const meta = ["finishedCompactRev", "scheduledCompactRev"].map(
    (name): [Uint8Array, Uint8Array] => [Buffer.from(name), revision],
  );
  return saveSnapshot(file, [...older, ...newer], { meta });
}

const METRICS = `# HELP grpc_server_started_total Total number of RPCs started on the server.
grpc_server_started_total{grpc_method="Put",grpc_service="etcdserverpb.KV"} 500
grpc_server_started_total{grpc_method="Range",grpc_service="etcdserverpb.KV"} 1.5e+03
grpc_server_started_total{grpc_method="Txn",grpc_service="etcdserverpb.KV"} 500
grpc_server_started_total{grpc_method="Watch",grpc_service="etcdserverpb.Watch"} 9
grpc_server_started_total{grpc_method="LeaseGrant"} 5e+02
grpc_server_started_total{grpc_method="LeaseKeepAlive"} 7
grpc_server_started_total{grpc_method="LeaseRevoke"} 250
grpc_server_started_total{grpc_method="Status"} 200
grpc_server_msg_received_total{grpc_method="Status"} 200
grpc_server_msg_received_total{grpc_method="LeaseKeepAlive"} 3000
grpc_server_msg_received_total{grpc_method="Watch"} 50
etcd_debugging_mvcc_slow_watcher_total 7
etcd_debugging_mvcc_watcher_total 20
etcd_debugging_mvcc_events_total 2000
etcd_mvcc_delete_total 1
etcd_mvcc_put_total 900`;
const TRAFFIC = {
  readsPerWrite: 1.5,
  leaseCallsPerWrite: { grants: 0.5, renewals: 3, revocations: 0.25 },
  eventsPerChange: 2,
  watchers: 20,
  leftOut: [
    ["Status", 200 / 6500],
    ["Watch", 50 / 6500],
  ] as const,
};

/** `puts` puts, and then `deletions` of their keys, in one revision or in one each. */
async function changeLogOf(puts: number, deletions: number, { joins }: { joins: boolean }) {
  await save(
    [],
    [
      ...times(puts, (i) => ({ key: `k${i}`, value: "v" })),
      ...times(deletions, (i) => ({ key: `k${i}`, joins: joins && i > 0 })),
    ],
  );
  return readChangeLog(file);
}

it.each([
  ["as they are served", Buffer.from(METRICS)],
  ["with a BOM and CRLF", Buffer.from(`\ufeff${METRICS.replaceAll("\n", "\r\n")}`)],
])("reads the metrics %s", async (_, exposition) => {
  const changeLog = await changeLogOf(900, 100, { joins: true });
  expect(readTraffic(exposition, "metrics.txt")(changeLog)).toEqual(TRAFFIC);
});

it.each([
  ["one call deletes them all", 1, 100, true],
  ["a revoked lease counts a call for each", 100, 100, true],
  ["most calls find no key", 5000, 100, false],
  ["the change log has a larger share of them", 100, 800, false],
])("finds the 100 deleted keys where %s", async (_, calls, deletions, joins) => {
  const exposition = Buffer.from(METRICS.replace("delete_total 1", `delete_total ${calls}`));
  const changeLog = await changeLogOf(900, deletions, { joins });
  expect(readTraffic(exposition, "metrics.txt")(changeLog).eventsPerChange).toBe(2);
});

it.each([
  ["<html>", "has no number for grpc_server_started_total"],
  [
    METRICS.replace("total 20\n", "total NaN\n"),
    "has no number for etcd_debugging_mvcc_watcher_total",
  ],
  [METRICS.replaceAll("} 500", "} 0"), "counts no write"],
])("refuses metrics that can't tell the traffic: %#", (exposition, reason) => {
  expect(() => readTraffic(Buffer.from(exposition), "metrics.txt")).toThrow(
    `--metrics metrics.txt ${reason}`,
  );
});

it("leaves idle the watchers that would get more events than were counted", async () => {
  await save(
    [],
    times(40, (i) => ({ key: `/r/${i % 4 ? "pods" : "nodes"}/a/${i}`, value: "" })),
  );
  const prefixes = planWatches(await readChangeLog(file), TRAFFIC).ranges.map(({ start }) => start);
  expect(prefixes.slice(0, 4)).toEqual(["/r/pods/", "/r/nodes/", "/r/pods/", "/r/nodes/"]);
  expect(prefixes.slice(4)).toEqual(new Array(16).fill("/kvorum-bench/idle/"));
});

it.each<[string, (i: number) => string, number, number]>([
  ["a prefix for each service", (i) => `/services/s${i}/one`, 5, 5],
  ["no common prefix", (i) => `${String.fromCharCode(i + 56)}/x`, 3, 2.5],
  ["nested prefixes", (i) => (i % 2 ? `/a/${i}` : `/a/b/${i}`), 4, 1.5],
  ["one prefix, of which a part is watched", (i) => `k${i}`, 100, 0.2],
  ["watchers that had gone", (i) => `k${i}`, 0, 3],
])("causes the counted events with %s", async (_, keyOf, watchers, eventsPerChange) => {
  await save(
    [],
    times(200, (i) => ({ key: keyOf(i), value: "" })),
  );
  const plan = planWatches(await readChangeLog(file), { ...TRAFFIC, watchers, eventsPerChange });
  const watchersOf = (key: string) =>
    plan.ranges.filter(({ start, end }) => key >= start && (end === "\0" || key < end)).length;
  let events = 0;
  for (const [name, count] of plan.watchersByName) {
    expect(watchersOf(`${name}~pass12`)).toBe(count);
    events += count;
  }
  expect([events / 200, plan.eventsPerChange]).toEqual([eventsPerChange, eventsPerChange]);
});

it("says so if it can't cause the counted events", async () => {
  await save(
    [],
    [
      { key: "hot", value: "" },
      { key: "hot", value: "" },
    ],
  );
  const { described } = planReplay({
    changeLog: await readChangeLog(file),
    traffic: { ...TRAFFIC, eventsPerChange: 0.4 },
    trafficSource: "",
    isOwnTraffic: true,
    ratePerSecond: undefined,
    seconds: 1,
    steadyCallsMin: { writes: 0, reads: 0 },
    warmupSeconds: 1,
  });
  expect(described.traffic).toMatch(/0\.00 events for each change.* 0\.40 .* can't match/);
});

it("holds only the newest part of a long change log, whose first keys are then older ones", async () => {
  await save(
    [],
    times(20_100, (i) => ({ key: "hot", value: `${i}` })),
  );
  const { steps, revisions, olderKeys, parallelism } = await readChangeLog(file);
  expect([steps.length, revisions, parallelism]).toEqual([20_000, 20_100, 1]);
  expect(olderKeys.get("hot")).toMatchObject({ revision: 20_101, value: Buffer.from("20099") });
});

it("lets later tasks pass one that waits for its key", async () => {
  const [a, b] = [{}, {}];
  const keys = [[a], [a, b], [{}], [b]];
  const log: string[] = [];
  let made = 0;
  const next = () => {
    const i = made++;
    const run = async () => {
      log.push(`begin ${i}`);
      await null;
      log.push(`end ${i}`);
    };
    return { keys: keys[i]!, run };
  };
  await runInKeyOrder(next, { count: keys.length });
  expect(log.join()).toBe("begin 0,begin 2,end 0,end 2,begin 1,end 1,begin 3,end 3");
});

const OLD = { key: Buffer.from("k"), value: Buffer.from("new"), version: 2, modRevision: 3 };
const NEW = { ...OLD, version: 3, modRevision: 4 };

it.each([
  [{ kv: NEW, prevKv: OLD }, undefined],
  [{ kv: NEW }, "wrong previous value"],
  [{ kv: NEW, prevKv: { ...OLD, value: Buffer.from("old") } }, "wrong previous value"],
  [{ kv: { ...NEW, value: Buffer.from("old") }, prevKv: OLD }, "differs from its write"],
  [{ kv: { ...NEW, lease: 1n }, prevKv: OLD }, "differs from its write"],
  [{ kv: NEW, prevKv: OLD, type: mvccpb.Event_EventType.DELETE }, "differs from its write"],
  [{ kv: { ...NEW, key: Buffer.from("l") } }, "not made"],
])("judges an event, and takes none twice: %#", async (partial, fault) => {
  await save([{ key: "k", value: "old" }], [{ key: "k", value: "new" }]);
  const changeLog = await readChangeLog(file);
  const [store, seen] = [new ExpectedStore(changeLog, new Map()), new Map()];
  store.plan(changeLog.steps[0]![0]!, 0);
  const event = mvccpb.Event.fromPartial(partial);
  expect(store.eventFault(event, seen)).toEqual(fault && expect.stringContaining(fault));
  expect(store.eventFault(event, seen)).toContain("not made");
});

it("notices a server that holds something else than was written", async () => {
  await save(
    [{ key: "k", value: "old" }],
    [
      { key: "l", value: "x" },
      { key: "k", value: "new" },
    ],
  );
  const { endpoint, stop } = await startServer(await kvorumTarget("memory"), {
    dataDir: join(directory, "data"),
  });
  onTestFinished(stop);
  const context = { load: { ...DEFAULT_LOAD, endpoints: [endpoint] }, server: undefined };
  const changeLog = await readChangeLog(file);
  const unwatched = planWatches(changeLog, { ...TRAFFIC, eventsPerChange: 0 });
  const player = new Player(changeLog, TRAFFIC, unwatched);
  expect((await player.setUp(context)).errors).toEqual({});
  expect((await player.play(context, 1)).errors).toEqual({});
  await withClient(context.load, async (client) => {
    for (const key of ["l~pass0", "more"]) await client.put({ key: Buffer.from(key) });
  });
  expect((await player.check(context)).errors).toEqual({
    "a read differs from the last write of its key": 1,
    "the store holds 2 keys, not 1": 1,
  });
  // The server was not restored, so it lacks the older key.
  expect((await player.play(context, 1)).errors).toEqual({
    "a read differs from the last write of its key": 2,
    "a transaction did not succeed": 1,
  });
});

const argsOf = (verb: string, ...more: string[]) => [
  ...[verb, "--no-etcd", "--engines=lmdb", "--rounds=1", "--seconds=0.05", "--warmup=0.02"],
  ...["--json", join(directory, "report.json"), "--html", join(directory, "report.html"), ...more],
];

/** Runs a command that must succeed, and returns its report and all that it shows. */
async function reportOf(args: readonly string[]) {
  const log = vi.spyOn(console, "log").mockImplementation(() => undefined);
  vi.spyOn(process.stderr, "write").mockImplementation(() => true);
  const code = await runCommand(args);
  const [json, html] = ["json", "html"].map((end) =>
    fs.readFileSync(join(directory, `report.${end}`), "utf8"),
  );
  const screen = log.mock.calls.join("\n");
  expect(code, screen).toBe(0);
  return { ...(JSON.parse(json!) as Comparison), screen, shown: screen + json + html };
}

it.each(["replay", "advise"])(
  "%s takes leases, hot keys, deleted ranges and binary keys",
  async (verb) => {
    const old = times(200, (i) => ({ key: `/secret/old/${i}`, value: "secret" }));
    await save(old, [
      ...times(150, (i) => ({ key: `/secret/old/${i}`, joins: i > 0 })),
      { key: "/secret/old/0", value: "secret again" },
      { key: "/secret/old/150", value: "" },
      { key: "/secret/old/150" },
      ...times(300, (i) => ({ key: `\xff\0secret${i}`, value: "secret", lease: 7n })),
      ...times(300, (i) => ({ key: `\xff\0secret${i}`, joins: i > 0 })),
      ...times(100, (i) => ({ key: "/secret/old/199", value: `secret${i}` })),
    ]);
    fs.writeFileSync(join(directory, "metrics.txt"), METRICS);
    const own = ["--snapshot", file, "--metrics", join(directory, "metrics.txt")];
    const advising = ["--quick", "--connections=2", "--streams=5", "--engines=lmdb,leveldb"];
    const short = verb === "advise" ? advising : [];
    shortenAdvice();
    const { runs, options, screen, shown } = await reportOf(argsOf(verb, ...own, ...short));
    const replays = runs.filter(({ workload }) => workload.startsWith("replay"));
    expect(replays.slice(-3).map(({ result }) => result.count > 0)).toEqual([true, true, true]);
    const countOf = (name: string) => runs.find(({ workload }) => workload === name)?.result.count;
    expect(countOf("replay")).toBe(options.writesAtFullSpeed);
    expect(countOf("replay-first")).toBe(verb === "replay" ? options.warmupWrites : undefined);
    expect(options.history).toMatch(
      /^its 405 revisions, without 149 deletions .* about 4 at a time/,
    );
    const text = screen.replace(/\s+/g, " ");
    expect(text).toMatch(/CPU per write.*A snapshot has no times/);
    expect(text).toContain("1.50 reads, 0.50 lease grants, 3.00 renewals and 0.25 revocations for");
    expect(text).toMatch(/with 1\.90 events for each change.* own count is \d\.\d\d events a/);
    expect(text).toContain(
      "covers 96.2 % of the requests that your metrics count. It leaves out Status (3.1 %) and Watch (0.8 %).",
    );
    expect(shown).not.toContain("secret");
  },
);

it("waits for compactions only outside the timed writes, and prints their rule", async () => {
  await save(
    [{ key: "k", value: "old" }],
    times(2_500, (i) => ({ key: `k${i % 100}`, value: "new" })),
  );
  const compact = vi.spyOn(RpcClient.prototype, "compact");
  const { screen } = await reportOf(
    argsOf("replay", "--snapshot", file, "--seconds=0.75", "--rate=1000"),
  );
  const calls = compact.mock.calls.map(([revision, { physical = true } = {}]) =>
    physical ? `wait for ${revision}` : `ask for ${revision}`,
  );
  // The set-up, the first 200 writes, no further warm-up, and a run of 7,500.
  expect(calls.join(", ")).toBe(
    "wait for 2, wait for 2, wait for 2, ask for 2502, ask for 2702, wait for 2702",
  );
  expect(screen).toMatch(/one for every 5,000 writes at full\s+speed, 2 in all/);
});

it("grows a snapshot to --size, and lists and restarts it", async () => {
  await save(
    times(10, (i) => ({ key: `/secret/nodes/${i}`, value: "secret" })),
    times(200, (i) => ({ key: `/secret/pods/${i % 100}`, value: "secret".repeat(100) })),
  );
  const range = vi.spyOn(RpcClient.prototype, "range");
  const args = argsOf("replay", "--snapshot", file, "--size=1MB");
  const { options, runs, screen, shown } = await reportOf(args);
  expect(options.data).toMatch(/grown to 97\d KiB by 1,5\d\d copies/);
  const { listedKeys } = runs.find(({ workload }) => workload === "replay-list")!.result.figures;
  expect(listedKeys).toBeGreaterThan(1400);
  const [first] = range.mock.calls.find(([{ limit }]) => limit === 500)!;
  expect(String(first.key)).toBe("/secret/pods/");
  expect(screen).toMatch(/time of a list +\d.*time of a restart +\d/s);
  expect(shown).not.toContain("secret");
});

it.each([
  ["1MB", "--size 1MB is less than the snapshot's 14 MiB"],
  ["9000000GB", "free some space"],
  ["20", "a size is such as"],
])("refuses --size %s before it starts a server", (size, refusal) =>
  expect(runCommand(argsOf("replay", "--size", size))).rejects.toThrow(refusal),
);

it.each<[string, (all: mvccpb.KeyValue[]) => mvccpb.KeyValue[], string]>([
  ["a missing key", (all) => all.slice(1), "other keys than the store"],
  ["a key twice", ([a]) => [a!, a!], "wrong or out of order"],
  ["another value", ([a, b]) => [a!, { ...b!, value: a!.value }], "wrong or out of order"],
])("notices %s in a list", async (_, spoil, fault) => {
  const changes = times(2, (i) => ({ key: `k${i}`, value: `${i}` }));
  await save([], changes);
  const growth = await planGrowth(file, 0);
  const store = new ExpectedStore(await readChangeLog(file), new Map());
  const listing = { growth, store, resource: largestResource(growth) };
  const all = changes.map(({ key, value }, i) => {
    const record = { key: Buffer.from(key), value: Buffer.from(value!), modRevision: i + 2 };
    return mvccpb.KeyValue.fromPartial(record);
  });
  const list = (kvs: mvccpb.KeyValue[]) =>
    listResource({ range: async () => ({ kvs, more: false }) } as unknown as RpcClient, listing, 0);
  expect((await list(all)).count).toBe(2);
  await expect(list(spoil(all))).rejects.toThrow(fault);
});

it("spreads the load over three members with TLS", async () => {
  await save(
    [],
    times(50, (i) => ({ key: `k${i % 10}`, value: "v", lease: 7n })),
  );
  fs.writeFileSync(join(directory, "metrics.txt"), METRICS);
  const own = ["--snapshot", file, "--metrics", join(directory, "metrics.txt")];
  // On a busy machine, the default timeout would let a member start an election.
  const cluster = ["--members=3", "--tls", "--engines=lmdb --election-timeout=10000"];
  const { runs, screen } = await reportOf(argsOf("replay", ...own, ...cluster));
  expect(screen).toContain("3 members with TLS");
  expect(runs.at(-3)!.result.figures.eventsPerChange).toBeCloseTo(2.2, 1);
});

it("makes the lease calls of the metrics, as the server counts them", async () => {
  await save([], [{ key: "k", value: "v", lease: 7n }]);
  const { endpoint, stop } = await startServer(await kvorumTarget("memory"), {
    dataDir: join(directory, "data"),
  });
  onTestFinished(stop);
  const context = { load: { ...DEFAULT_LOAD, endpoints: [endpoint] }, server: undefined };
  const changeLog = await readChangeLog(file);
  const player = new Player(changeLog, TRAFFIC, planWatches(changeLog, TRAFFIC));
  await player.setUp(context);
  expect((await player.play(context, 7)).errors).toEqual({});
  const paced = { ...context, load: { ...context.load, ratePerSecond: 1000 } };
  expect((await player.play(paced, 13)).errors).toEqual({});
  const metrics = await readMetrics(endpoint, undefined);
  const counts = ["granted", "renewed", "revoked"].map((name) =>
    metrics(`etcd_debugging_lease_${name}_total`),
  );
  // One lease is the change log's.
  expect(counts).toEqual([1 + 10, 60, 5]);
  expect((await player.check(context)).figures).toEqual({ eventsPerChange: 2 });
  // The server also counts the event that another client gets.
  await withClient(
    context.load,
    ({ connection }) =>
      new Promise((onEvents, onFault) => {
        const watched = { key: Buffer.from("k~pass0"), rangeEnd: Buffer.alloc(0), watchers: 1 };
        openWatch(connection, { ...watched, startRevision: 1, onEvents, onFault }).catch(onFault);
      }),
  );
  expect((await player.check(context)).errors).toEqual({
    "the server counts 41 events, but 40 arrived": 1,
  });
});

it("replays the recording of a control plane, which is small and holds no credential", async () => {
  const { options } = await reportOf(argsOf("replay", "--quick"));
  expect(options.data).toContain("Kubernetes control plane");
  expect(fs.statSync(RECORDED_METRICS.replace(/metrics$/, "db.br")).size).toBeLessThan(1e6);
  const content = await withRecording(async (path) => fs.readFileSync(path, "latin1"));
  expect(
    /-----BEGIN|\/registry\/secrets\/|eyJhbGci|\/(tmp|home|root)\//.exec(content)?.[0],
  ).toBeUndefined();
});

it.each([
  [[], "it has none"],
  [[{ key: "k" }], "its newest writes only delete keys"],
])("refuses a snapshot whose change log is %j", async (changes, reason) => {
  await save([{ key: "k", value: "v" }], changes);
  await expect(runCommand(argsOf("replay", "--snapshot", file))).rejects.toThrow(
    new RegExp(`${reason}.* compare --snapshot`),
  );
});

it.each(["replay", "advise", "compare --snapshot=a", "--snapshot a"])(
  "%s refuses a running server",
  (line) =>
    expect(runCommand([...line.split(" "), "--endpoint=127.0.0.1:29999"])).rejects.toThrow(
      "never go to a running server",
    ),
);
