import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type EmbeddedServer, startEmbedded } from "../../embed.ts";

const SNAPSHOT_COUNT = 10;

const directory = scratchDirectory("metrics");
let server: EmbeddedServer;

beforeAll(async () => {
  server = await startEmbedded({
    dataDir: join(directory, "data"),
    backend: "lmdb",
    flags: { "snapshot-count": String(SNAPSHOT_COUNT) },
  });
});
afterAll(async () => {
  await server?.stop();
});

const base64 = (text: string) => Buffer.from(text).toString("base64");

/** Asks as a client of the JSON gateway, which sends no version. */
async function ask(path: string, request: unknown = {}): Promise<unknown> {
  const body = JSON.stringify(request);
  const response = await fetch(`http://${server.endpoints[0]}/v3/${path}`, {
    method: "POST",
    body,
  });
  return JSON.parse((await response.text()).split("\n", 1)[0]!);
}

/** The lines of the exposition, by what stands before the value. */
async function scrape(): Promise<ReadonlyMap<string, number>> {
  const text = await (await fetch(`http://${server.endpoints[0]}/metrics`)).text();
  return new Map(
    text
      .split("\n")
      .filter((line) => line !== "" && !line.startsWith("#"))
      .map((line) => [
        line.slice(0, line.lastIndexOf(" ")),
        Number(line.slice(line.lastIndexOf(" ") + 1)),
      ]),
  );
}

const applied = (op: string, success = true) =>
  `etcd_server_apply_duration_seconds_count{op="${op}",success="${success}",version="v3"}`;
const asked = (type: string, success = true) =>
  `etcd_server_request_duration_seconds_count{success="${success}",type="${type}"}`;
const messages = (way: "received" | "sent", method: string, type: string) =>
  `grpc_server_msg_${way}_total{grpc_method="${method}",grpc_service="etcdserverpb.${type}`;
const unary = (way: "received" | "sent", method: string) =>
  messages(way, method, 'KV",grpc_type="unary"}');

test("the metrics show the work that was done", async () => {
  const key = base64("k");
  const value = base64("vwx");
  for (let i = 0; i < SNAPSHOT_COUNT; i++) await ask("kv/put", { key, value });
  await ask("kv/put", { key, value, lease: 99 });
  await ask("kv/range", { key });
  await ask("kv/range", { key, revision: 999 });
  const success = [{ requestRange: { key } }, { requestPut: { key, value } }];
  await ask("kv/txn", { success });
  await ask("kv/txn", { success: [{ requestPut: { key, value } }] });
  await ask("lease/grant", { TTL: 30 });
  await ask("lease/keepalive", { ID: 5 });
  await ask("kv/compaction", { revision: 8, physical: true });
  await ask("maintenance/hashkv");
  await ask("maintenance/snapshot");
  await ask("cluster/member/promote", { ID: 5 });

  const wanted: Readonly<Record<string, number>> = {
    [applied("Put")]: SNAPSHOT_COUNT,
    [applied("Put", false)]: 1,
    [applied("Txn")]: 2,
    [applied("LeaseGrant")]: 1,
    [applied("Compaction")]: 1,
    [applied("ClusterMemberAttrSet")]: 1,
    [applied("ClusterVersionSet")]: 1,
    [asked("Put")]: SNAPSHOT_COUNT,
    [asked("Put", false)]: 1,
    [asked("Range")]: 1,
    [asked("Range", false)]: 1,
    [asked("Txn")]: 2,
    [asked("LeaseGrant")]: 1,
    [asked("Compaction")]: 1,
    [unary("received", "Put")]: SNAPSHOT_COUNT + 1,
    [unary("sent", "Put")]: SNAPSHOT_COUNT + 1,
    [messages("received", "LeaseKeepAlive", 'Lease",grpc_type="bidi_stream"}')]: 1,
    etcd_mvcc_put_total: SNAPSHOT_COUNT + 2,
    etcd_debugging_mvcc_total_put_size_in_bytes: (SNAPSHOT_COUNT + 2) * "kvwx".length,
    etcd_mvcc_range_total: 2,
    etcd_mvcc_txn_total: 1,
    etcd_debugging_lease_ttl_total_sum: 30,
    etcd_debugging_mvcc_db_compaction_keys_total: 6,
    etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count: 1,
    etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_count: 1,
    etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds_count: 1,
    etcd_mvcc_hash_rev_duration_seconds_count: 1,
    'etcd_server_client_requests_total{client_api_version="unknown",type="unary"}': 19,
    'etcd_server_learner_promote_failures{Reason="etcdserver: member not found"}': 1,
    'etcd_server_feature_enabled{name="AllBeta",stage="BETA"}': 1,
    'etcd_server_feature_enabled{name="AllAlpha",stage="ALPHA"}': 0,
  };
  const found = await scrape();
  const actual = Object.keys(wanted).map((name) => [name, found.get(name)]);
  expect(Object.fromEntries(actual)).toEqual(wanted);
  expect(found.get("etcd_debugging_mvcc_db_compaction_last")).toBeGreaterThan(1.7e9);
});

test("messages in JSON count with the bytes that they have in gRPC", async () => {
  const name = (way: string) => `etcd_network_client_grpc_${way}_bytes_total`;
  const before = await scrape();
  const value = Buffer.alloc(1000, "v");
  await ask("kv/put", { key: base64("k"), value: value.toString("base64") });
  await ask("kv/range", { key: base64("k") });
  const after = await scrape();
  const [received, sent] = ["received", "sent"].map(
    (way) => after.get(name(way))! - before.get(name(way))!,
  );
  // A key of one byte behind its tag and length, twice, and the value.
  expect(received).toBe(3 + 3 + value.length + 3);
  expect(sent).toBeGreaterThan(value.length);
  expect(sent).toBeLessThan(value.length + 150);
});

test.each([
  "etcd_snap_fsync_duration_seconds_count",
  "etcd_debugging_snap_save_total_duration_seconds_count",
  "etcd_debugging_snap_save_marshalling_duration_seconds_count",
  "etcd_disk_backend_snapshot_duration_seconds_count",
])("%s counts what ends in the background", async (name) => {
  await expect.poll(async () => (await scrape()).get(name)).toBeGreaterThanOrEqual(1);
});

test("the metrics show an alarm as long as it is raised", async () => {
  const line = 'etcd_debugging_server_alarms{alarm_type="NOSPACE",server_id="ff"}';
  await ask("maintenance/alarm", { action: "ACTIVATE", memberID: "255", alarm: "NOSPACE" });
  expect((await scrape()).get(line)).toBe(1);
  await ask("maintenance/alarm", { action: "DEACTIVATE", memberID: "255", alarm: "NOSPACE" });
  expect((await scrape()).get(line)).toBe(0);
});

async function countedBy(name: string, work: () => Promise<unknown>): Promise<number> {
  const before = await scrape();
  await work();
  return ((await scrape()).get(name) ?? 0) - (before.get(name) ?? 0);
}

test("a deletion counts once, however many keys it finds", async () => {
  for (const key of ["d1", "d2", "d3"]) await ask("kv/put", { key: base64(key) });
  const deleteAll = () => ask("kv/deleterange", { key: base64("d"), rangeEnd: base64("e") });
  expect(await countedBy("etcd_mvcc_delete_total", deleteAll)).toBe(1);
  expect(await countedBy("etcd_mvcc_delete_total", deleteAll)).toBe(1);
});

test("a put under one condition is no transaction of several operations, as in etcd", async () => {
  const key = base64("new");
  const request = { compare: [{ key, target: "MOD" }], success: [{ requestPut: { key } }] };
  expect(await countedBy("etcd_mvcc_txn_total", () => ask("kv/txn", request))).toBe(0);
});

test.each([
  ["3.5", "3.5"],
  ["v".repeat(65), "other"],
])("the client version %s is counted as %s", async (version, label) => {
  const name = `etcd_server_client_requests_total{client_api_version="${label}",type="unary"}`;
  const headers = { "grpc-metadata-client-api-version": version };
  const url = `http://${server.endpoints[0]}/v3/maintenance/status`;
  const askStatus = async () => (await fetch(url, { method: "POST", body: "{}", headers })).text();
  expect(await countedBy(name, askStatus)).toBe(1);
});

test("the metrics show where requests wait", async () => {
  const waited = 'kvorum_queue_wait_seconds_total{queue="passwords"}';
  const before = await scrape();
  // More than there are threads for bcrypt.
  await Promise.all(
    Array.from({ length: 6 }, (_, i) => ask("auth/user/add", { name: `u${i}`, password: "p" })),
  );
  await ask("kv/put", { key: base64("cached"), value: base64("v") });
  await ask("kv/range", { key: base64("cached") });
  const after = await scrape();
  expect(after.get(waited)).toBeGreaterThan(before.get(waited)!);
  const length = 'kvorum_queue_length{queue="passwords"}';
  expect(after.get(length)).toBe(before.get(length) ?? "a line");
  const used = after.get('kvorum_memory_budget_used_bytes{budget="value_cache"}');
  expect(used).toBeGreaterThan(0);
  expect(used).toBeLessThan(after.get('kvorum_memory_budget_bytes{budget="value_cache"}')!);
  const ticks = async () => (await scrape()).get("kvorum_event_loop_delay_seconds_count");
  await expect.poll(ticks).toBeGreaterThan(0);
});
