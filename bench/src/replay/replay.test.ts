import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mvccpb } from "@kvorum/api";
import { encodeRevisionKey } from "@kvorum/mvcc";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { runCommand } from "../commands/run-command.js";
import type { Comparison } from "../compare/run-record.js";
import { startServer } from "../compare/server-process.js";
import { kvorumTarget } from "../compare/target.js";
import { DEFAULT_LOAD } from "../load/load-options.js";
import { type Change, saveSnapshot, times } from "../snapshot/test-snapshots.js";
import { RpcClient, withClient } from "../workloads/rpc-client.js";
import { ExpectedStore } from "./expected-store.js";
import { readHistory } from "./history.js";
import { runInKeyOrder } from "./key-order.js";
import { Player } from "./player.js";
import { RECORDED_METRICS, withRecording } from "./recording.js";
import { trafficOf, watchedPrefixes } from "./traffic.js";

let directory: string;
let file: string;
beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), "kvorum-replay-"));
  file = join(directory, "snapshot.db");
});
afterEach(() => {
  vi.restoreAllMocks();
  fs.rmSync(directory, { recursive: true });
});

/** Saves a snapshot that is compacted after `older`, which must have a revision each. */
function save(older: readonly Change[], history: readonly Change[]): Promise<void> {
  const revision = encodeRevisionKey(older.length + 1, 0);
  const meta = ["finishedCompactRev", "scheduledCompactRev"].map(
    (name): [Uint8Array, Uint8Array] => [Buffer.from(name), revision],
  );
  return saveSnapshot(file, [...older, ...history], { meta });
}

const PAGE = `# HELP grpc_server_started_total Total number of RPCs started on the server.
grpc_server_started_total{grpc_method="Put",grpc_service="etcdserverpb.KV"} 500
grpc_server_started_total{grpc_method="Range",grpc_service="etcdserverpb.KV"} 1.5e+03
grpc_server_started_total{grpc_method="Txn",grpc_service="etcdserverpb.KV"} 500
grpc_server_started_total{grpc_method="Watch",grpc_service="etcdserverpb.Watch"} 9
etcd_debugging_mvcc_slow_watcher_total 7
etcd_debugging_mvcc_watcher_total 20
etcd_debugging_mvcc_events_total 2000
etcd_mvcc_delete_total 100
etcd_mvcc_put_total 900`;
const TRAFFIC = { readsPerWrite: 1.5, eventsPerChange: 2, watchers: 20 };

it.each([
  ["as it is served", Buffer.from(PAGE)],
  ["with a BOM and CRLF", Buffer.from(`\ufeff${PAGE.replaceAll("\n", "\r\n")}`)],
])("reads a metrics page %s", (_, page) => {
  expect(trafficOf(page, "page")).toEqual(TRAFFIC);
});

it.each([
  ["<html>", "has no number for grpc_server_started_total"],
  [
    PAGE.replace("total 20\n", "total NaN\n"),
    "has no number for etcd_debugging_mvcc_watcher_total",
  ],
  [PAGE.replaceAll("} 500", "} 0"), "counts no write"],
])("refuses a metrics page that can't tell the traffic: %#", (page, reason) => {
  expect(() => trafficOf(Buffer.from(page), "page")).toThrow(`--metrics page ${reason}`);
});

it("leaves idle the watchers that would get more events than were counted", async () => {
  await save(
    [],
    times(40, (i) => ({ key: `/r/${i % 4 ? "pods" : "nodes"}/a/${i}`, value: "" })),
  );
  const prefixes = watchedPrefixes(await readHistory(file), TRAFFIC);
  expect(prefixes.slice(0, 4)).toEqual(["/r/pods/", "/r/nodes/", "/r/pods/", "/r/nodes/"]);
  expect(prefixes.slice(4)).toEqual(new Array(16).fill("/kvorum-bench/idle/"));
});

it("holds only the newest part of a long history, whose first keys are then older ones", async () => {
  await save(
    [],
    times(20_100, (i) => ({ key: "hot", value: `${i}` })),
  );
  const { steps, revisions, olderKeys, parallelism } = await readHistory(file);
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
  const history = await readHistory(file);
  const [store, seen] = [new ExpectedStore(history, ["k"]), new Map()];
  store.plan(history.steps[0]![0]!, 0);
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
  const player = new Player(await readHistory(file), TRAFFIC);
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
  ...[verb, "--no-etcd", "--engines=lmdb", "--rounds=1", "--seconds=0.2", "--warmup=0.02"],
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
    fs.writeFileSync(join(directory, "page"), PAGE);
    const own = ["--snapshot", file, "--metrics", join(directory, "page")];
    const short = verb === "advise" ? ["--quick", "--connections=2", "--streams=5"] : [];
    const { runs, options, screen, shown } = await reportOf(argsOf(verb, ...own, ...short));
    const replays = runs.filter(({ workload }) => workload.startsWith("replay"));
    expect(replays.map(({ result }) => result.count > 0)).toEqual([true, true, true]);
    expect(replays[0]!.result.count).toBe(options.writesAtFullSpeed);
    expect(options.history).toMatch(
      /^its 405 revisions, without 149 deletions .* about 4 at a time/,
    );
    expect(screen).toMatch(/CPU per write.*1\.50 reads for each write.*A snapshot has no times/s);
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
  // The set-up, a warm-up of 200 writes, and a run of 7,500.
  expect(calls.join(", ")).toBe(
    "wait for 2, wait for 2, ask for 2502, ask for 2702, wait for 2702",
  );
  expect(screen).toMatch(/one for every 5,000 writes at full\s+speed, 2 in all/);
});

it("replays the recording of a control plane, which is small and holds no credential", async () => {
  const { options } = await reportOf(argsOf("replay"));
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
])("refuses a snapshot whose history is %j", async (history, reason) => {
  await save([{ key: "k", value: "v" }], history);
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
