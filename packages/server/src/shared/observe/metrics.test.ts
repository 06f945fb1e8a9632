import { readFileSync } from "node:fs";
import { etcdserverpb, healthpb } from "@kvorum/api";
import { nodeClock } from "@kvorum/base/node";
import { describe, expect, it } from "vitest";
import { parseFeatureGates } from "../config/feature-gates.ts";
import { exponentialBounds, Histogram } from "./histogram.ts";
import { createMetrics, type Metrics, type NodeFacts } from "./metrics.ts";
import type { NodeStats } from "./node-stats.ts";

interface Line {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

interface Exposition {
  readonly types: ReadonlyMap<string, string>;
  readonly lines: readonly Line[];
}

const SERVICES = [
  etcdserverpb.KVDefinition,
  etcdserverpb.WatchDefinition,
  etcdserverpb.MaintenanceDefinition,
  healthpb.HealthDefinition,
];

/** Names of etcd's metrics that have no meaning here, each with the reason. */
const OMITTED: readonly (readonly [RegExp, string])[] = [
  [/^etcd_debugging_disk_backend_commit_/, "phases of bbolt's own commit"],
  [/^etcd_debugging_store_/, "the removed v2 store"],
  [/^etcd_grpc_proxy_/, "the gRPC proxy"],
  [/^etcd_mvcc_db_open_read_transactions$/, "bbolt's transactions"],
  [/^etcd_network_server_stream_failures_total$/, "errors of Go's streams"],
  [/^etcd_server_range_duration_seconds$/, "two looks at the clock for each range"],
  [/^etcd_debugging_server_watch_send_loop_/, "etcd's goroutine that sends watch responses"],
];

function metricsOf(stats: NodeStats = {}, facts: Partial<NodeFacts> = {}, extensive = false) {
  const gates = parseFeatureGates("");
  if (gates.kind === "error") throw new Error(gates.message);
  const known: NodeFacts = {
    serverVersion: "3.7.1",
    runtimeVersion: "v20.0.0",
    engine: "memory",
    memberId: "8e9e05c52164694d",
    clusterVersion: "3.7",
  };
  return createMetrics({
    services: SERVICES,
    extensive,
    featureGates: gates.value,
    clock: nodeClock,
    stats: () => stats,
    facts: () => ({ ...known, ...facts }),
  });
}

/** Reads the text format strictly: https://prometheus.io/docs/instrumenting/exposition_formats/ */
function parseExposition(text: string): Exposition {
  expect(text.endsWith("\n")).toBe(true);
  const types = new Map<string, string>();
  const lines: Line[] = [];
  for (const line of text.split("\n")) {
    if (line === "" || line.startsWith("# HELP ")) continue;
    const type = /^# TYPE ([a-zA-Z_:][\w:]*) (counter|gauge|histogram)$/.exec(line);
    if (type) {
      expect(types.has(type[1]!), `${type[1]} twice`).toBe(false);
      types.set(type[1]!, type[2]!);
      continue;
    }
    const sample = /^([a-zA-Z_:][\w:]*)(?:\{(.*)\})? (\S+)$/.exec(line);
    if (!sample) throw new Error(`not a line of the format: ${line}`);
    const labels: Record<string, string> = {};
    for (const pair of sample[2]?.match(/[^,]+?="(?:[^"\\]|\\.)*"/g) ?? []) {
      const [name, value] = pair.split("=", 2);
      labels[name!] = JSON.parse(value!) as string;
    }
    const value = Number(sample[3]!.replace("+Inf", "Infinity"));
    expect(Number.isNaN(value), line).toBe(false);
    lines.push({ name: sample[1]!, labels, value });
  }
  for (const { name } of lines) {
    expect(types.has(name) || types.has(name.replace(/_(bucket|sum|count)$/, "")), name).toBe(true);
  }
  return { types, lines };
}

async function scrape(metrics: Metrics): Promise<Exposition> {
  return parseExposition(await metrics.text());
}

function sampleOf(
  exposition: Exposition,
  name: string,
  labels: Record<string, string> = {},
): number | undefined {
  return exposition.lines.find(
    (line) =>
      line.name === name &&
      Object.entries(labels).every(([key, value]) => line.labels[key] === value),
  )?.value;
}

/** Uses every labelled metric once, so that its labels can be looked at. */
function touchAll(metrics: Metrics): void {
  for (const family of Object.values(metrics.labelled)) family.cell("a", "b", "c").value++;
  metrics.requests.apply("Put").succeeded(0.001);
  metrics.requests.request("Put").failed(0.001);
  metrics.peers.roundTrip("p").observe(0.001);
  metrics.peers.snapshotSend("p").observe(0.001);
  metrics.peers.snapshotReceive("p").observe(0.001);
}

describe("the exposition", () => {
  it("has etcd's names, types and labels, and no etcd name that etcd does not have", async () => {
    const list = readFileSync(new URL("testdata/etcd-3.7-metrics.txt", import.meta.url), "utf8");
    const wanted = new Map(
      list
        .trim()
        .split("\n")
        .map((row) => [row.split(" ")[0]!, row.split(" ")]),
    );
    const metrics = metricsOf();
    touchAll(metrics);
    const exposition = await scrape(metrics);
    for (const [name, [, type, labels]] of wanted) {
      if (OMITTED.some(([pattern]) => pattern.test(name))) {
        expect(exposition.types.has(name), name).toBe(false);
        continue;
      }
      expect(exposition.types.get(name), name).toBe(type);
      const line = exposition.lines.find((each) => each.name.replace(/_bucket$/, "") === name);
      const found = Object.keys(line?.labels ?? {}).filter((label) => label !== "le");
      if (line) expect(found.sort().join(",") || "-", name).toBe(labels);
    }
    for (const name of exposition.types.keys()) {
      if (name.startsWith("etcd_")) expect(wanted.has(name), name).toBe(true);
    }
  });

  it("shows figures as they are at the scrape, and none that is unknown", async () => {
    const stats: { puts: number; hasLeader: number } = { puts: 1, hasLeader: 1 };
    const metrics = metricsOf(stats);
    stats.puts = 41;
    const exposition = await scrape(metrics);
    expect(sampleOf(exposition, "etcd_mvcc_put_total")).toBe(41);
    expect(sampleOf(exposition, "etcd_server_has_leader")).toBe(1);
    expect(sampleOf(exposition, "etcd_mvcc_range_total")).toBeUndefined();
    expect(sampleOf(exposition, "etcd_server_version", { server_version: "3.7.1" })).toBe(1);
    expect(sampleOf(exposition, "process_resident_memory_bytes")).toBeGreaterThan(1e6);
    expect(sampleOf(exposition, "etcd_server_health_failures")).toBe(0);
    expect(sampleOf(exposition, "promhttp_metric_handler_requests_total", { code: "200" })).toBe(0);
    expect(sampleOf(await scrape(metrics), "promhttp_metric_handler_requests_total")).toBe(1);
  });

  it("keeps an earlier cluster version as 0", async () => {
    const facts: { clusterVersion: string | undefined } = { clusterVersion: undefined };
    const gates = parseFeatureGates("");
    if (gates.kind === "error") throw new Error(gates.message);
    const metrics = createMetrics({
      services: [],
      extensive: false,
      featureGates: gates.value,
      clock: nodeClock,
      stats: () => ({}),
      facts: () => ({
        serverVersion: "3.7.1",
        runtimeVersion: "v20",
        engine: "memory",
        memberId: "1",
        ...facts,
      }),
    });
    expect(sampleOf(await scrape(metrics), "etcd_cluster_version")).toBeUndefined();
    facts.clusterVersion = "3.6";
    await metrics.text();
    facts.clusterVersion = "3.7";
    const exposition = await scrape(metrics);
    expect(sampleOf(exposition, "etcd_cluster_version", { cluster_version: "3.6" })).toBe(0);
    expect(sampleOf(exposition, "etcd_cluster_version", { cluster_version: "3.7" })).toBe(1);
  });

  it("has a line for every gRPC method and code before the first call", async () => {
    const metrics = metricsOf({}, {}, true);
    const put = metrics.grpc.method("/etcdserverpb.KV/Put");
    if (!put) throw new Error("no counters");
    put.started++;
    put.handled[5]!++;
    put.handlingSeconds?.observe(0.3);
    const exposition = await scrape(metrics);
    const labels = { grpc_method: "Put", grpc_service: "etcdserverpb.KV", grpc_type: "unary" };
    expect(sampleOf(exposition, "grpc_server_started_total", labels)).toBe(1);
    expect(sampleOf(exposition, "grpc_server_msg_sent_total", labels)).toBe(0);
    expect(
      sampleOf(exposition, "grpc_server_handled_total", { ...labels, grpc_code: "NotFound" }),
    ).toBe(1);
    expect(sampleOf(exposition, "grpc_server_handled_total", { ...labels, grpc_code: "OK" })).toBe(
      0,
    );
    expect(
      sampleOf(exposition, "grpc_server_handling_seconds_bucket", { ...labels, le: "0.25" }),
    ).toBe(0);
    expect(
      sampleOf(exposition, "grpc_server_handling_seconds_bucket", { ...labels, le: "0.5" }),
    ).toBe(1);
    expect(
      sampleOf(exposition, "grpc_server_started_total", {
        grpc_method: "Watch",
        grpc_type: "bidi_stream",
      }),
    ).toBe(0);
    expect(
      sampleOf(exposition, "grpc_server_started_total", {
        grpc_method: "Snapshot",
        grpc_type: "server_stream",
      }),
    ).toBe(0);
    expect(metrics.grpc.method("/etcdserverpb.KV/Nope")).toBeUndefined();
    expect((await scrape(metricsOf())).types.has("grpc_server_handling_seconds")).toBe(false);
  });

  it("writes cumulative buckets", async () => {
    const metrics = metricsOf();
    for (const seconds of [0.0005, 0.001, 0.0011, 100]) metrics.histograms.walSync.observe(seconds);
    const exposition = await scrape(metrics);
    const name = "etcd_disk_wal_fsync_duration_seconds";
    expect(sampleOf(exposition, `${name}_bucket`, { le: "0.001" })).toBe(2);
    expect(sampleOf(exposition, `${name}_bucket`, { le: "0.002" })).toBe(3);
    expect(sampleOf(exposition, `${name}_bucket`, { le: "8.192" })).toBe(3);
    expect(sampleOf(exposition, `${name}_bucket`, { le: "+Inf" })).toBe(4);
    expect(sampleOf(exposition, `${name}_count`)).toBe(4);
    expect(sampleOf(exposition, `${name}_sum`)).toBeCloseTo(100.0026);
  });

  it("escapes labels", async () => {
    const metrics = metricsOf();
    metrics.labelled.clientRequests.cell('3.7"\n\\x', "unary").value = 7;
    const labels = { client_api_version: '3.7"\n\\x' };
    expect(sampleOf(await scrape(metrics), "etcd_server_client_requests_total", labels)).toBe(7);
  });
});

describe("a histogram", () => {
  it("has Prometheus' bounds and puts a value on a bound into its bucket", () => {
    expect(exponentialBounds(0.5, { factor: 2, count: 3 })).toEqual([0.5, 1, 2]);
    const histogram = new Histogram([1, 2]);
    for (const value of [1, 1.5, 2, 3]) histogram.observe(value);
    expect(histogram.cumulativeCounts()).toEqual([1, 3, 4]);
    expect(histogram.sum).toBe(7.5);
  });
});

it("requests that come one by one within a turn of the event loop share the exposition", async () => {
  let reads = 0;
  const metrics = metricsOf(
    Object.defineProperty({}, "putBytes", { get: () => ++reads }) as NodeStats,
  );
  await metrics.text();
  const readsOfScrape = reads;
  expect(readsOfScrape).toBeGreaterThan(0);
  // Microtasks run between two callbacks, as between the reads of two sockets.
  const ask = () => new Promise((resolve) => setImmediate(() => resolve(metrics.text())));
  await Promise.all([ask(), ask(), ask()]);
  expect(reads).toBe(2 * readsOfScrape);
});

it("shows an engine's sums as counters and its other numbers as gauges", async () => {
  const engineCounters = { hits_total: 7, 'free "pages"': 2, broken: "many" as never };
  const lines = (await metricsOf({}, { engineCounters }).text()).split("\n");
  expect(lines.filter((line) => /^kvorum_engine_(activity|state)/.test(line))).toEqual([
    'kvorum_engine_activity_total{name="hits_total"} 7',
    'kvorum_engine_state{name="free \\"pages\\""} 2',
  ]);
});
