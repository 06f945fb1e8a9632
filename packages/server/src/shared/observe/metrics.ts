import type { kvorumpb } from "@kvorum/api";
import type { EngineCounters } from "@kvorum/backends";
import { type Clock, turn } from "@kvorum/base";
import { thisBuild } from "@kvorum/base/node";
import type { Registry } from "@prometheus-io/client";
import {
  type FeatureGates,
  type Gate,
  type GateName,
  type GateStage,
  gates,
  STAGE_OF_GROUP,
} from "../config/feature-gates.ts";
import { type ClusterFacts, clusterFamilies } from "./cluster-metrics.ts";
import { GrpcMetrics, type ServiceShape } from "./grpc-metrics.ts";
import {
  createLabelledFamilies,
  type LabelledFamilies,
  PeerHistograms,
} from "./labelled-families.ts";
import { type LimitFacts, limitFamilies } from "./limit-metrics.ts";
import { type Labels, type MetricFamily, registerFamily, type Sample } from "./metric-family.ts";
import { type NodeStats, statFamilies } from "./node-stats.ts";
import { processFamilies } from "./process-metrics.ts";
import { type RepairFacts, repairFamilies } from "./repair-metrics.ts";
import { type BudgetUse, resourceFamilies } from "./resource-metrics.ts";
import {
  createServerHistograms,
  RequestHistograms,
  type ServerHistograms,
} from "./server-histograms.ts";

/** Facts that the metrics have as labels, in lines whose value is 1. */
export interface NodeFacts extends CertificateFacts, LimitFacts, RepairFacts, ClusterFacts {
  /** "3.7.5" */
  readonly serverVersion: string;
  /** "v20.20.0" */
  readonly runtimeVersion: string;
  /** Hex, without padding; undefined until it is known. */
  readonly memberId: string | undefined;
  /** "3.7"; undefined until it is decided. */
  readonly clusterVersion: string | undefined;
  /** "lmdb" */
  readonly engine: string;
  readonly engineCounters?: EngineCounters | undefined;
  /** Those that are raised, each with the member that raised it, in hex. */
  readonly alarms?: readonly { readonly type: string; readonly memberId: string }[] | undefined;
}

export interface MetricsOptions {
  /** All that the gRPC server serves: their lines are exposed before the first call. */
  readonly services: readonly ServiceShape[];
  /** --metrics=extensive */
  readonly extensive: boolean;
  readonly featureGates: FeatureGates;
  readonly clock: Clock;
  /** Both are called once for each scrape. */
  readonly stats: () => NodeStats;
  readonly facts: () => NodeFacts;
  readonly budgets?: () => readonly BudgetUse[];
  /** Those of optional parts. */
  readonly families?: readonly MetricFamily[] | undefined;
}

/**
 * The metrics of a node. What the hot path counts is a plain field of an object it holds; the
 * exposition is put together when it is fetched.
 */
export interface Metrics {
  readonly grpc: GrpcMetrics;
  readonly histograms: ServerHistograms;
  readonly requests: RequestHistograms;
  readonly labelled: LabelledFamilies;
  readonly peers: PeerHistograms;
  /** The exposition in Prometheus' text format. */
  text(): Promise<string>;
}

/** Media type of `Metrics.text`. */
export const METRICS_CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

/** Every metric of a node; one set for each, as several nodes may run in a process. */
export function createMetrics(options: MetricsOptions): Metrics {
  let stats: NodeStats = {};
  let facts: NodeFacts = options.facts();
  let scrapes = 0;
  const grpc = new GrpcMetrics(options.services, { extensive: options.extensive });
  const { histograms, families } = createServerHistograms();
  const requests = new RequestHistograms();
  const labelled = createLabelledFamilies();
  const peers = new PeerHistograms();
  // Without labels there is one line, and it is there from the start.
  labelled.healthSuccesses.cell();
  labelled.healthFailures.cell();
  const all: readonly MetricFamily[] = [
    ...factFamilies(() => facts),
    buildFamily(),
    alarmsFamily(() => facts),
    ...certificateFamilies(() => facts),
    ...clusterFamilies(() => facts),
    ...engineFamilies(() => facts.engineCounters),
    ...repairFamilies(() => facts),
    ...limitFamilies(() => facts),
    gatesFamily(options.featureGates),
    ...statFamilies(() => stats),
    ...resourceFamilies(options.budgets ?? (() => [])),
    ...families,
    ...(options.families ?? []),
    ...requests.families(),
    ...Object.values(labelled),
    ...peers.families(),
    ...grpc.families(),
    ...processFamilies(options.clock.wallMs() / 1000 - process.uptime()),
    scrapesFamily(() => scrapes),
  ];
  let registry: Promise<Registry> | undefined;
  /** Shared by all requests of one turn of the event loop, since it takes milliseconds to build. */
  let exposition: Promise<string> | undefined;
  const build = async (loaded: Registry) => {
    await turn(options.clock);
    stats = options.stats();
    facts = options.facts();
    return loaded.metrics();
  };
  const text = async () => {
    registry ??= registryOf(all);
    const loaded = await registry.catch((error: unknown) => {
      // For want of a descriptor, say: the next request tries again.
      registry = undefined;
      throw error;
    });
    exposition ??= build(loaded).finally(() => {
      exposition = undefined;
    });
    const built = await exposition;
    scrapes++;
    return built;
  };
  return { grpc, histograms, requests, labelled, peers, text };
}

/** The library is loaded with the first scrape: a start is 50 ms shorter. */
async function registryOf(families: readonly MetricFamily[]): Promise<Registry> {
  const { Registry } = await import("@prometheus-io/client");
  const registry = new Registry();
  for (const family of [...families].sort((a, b) => (a.name < b.name ? -1 : 1))) {
    registerFamily(registry, family);
  }
  return registry;
}

function factFamilies(facts: () => NodeFacts): readonly MetricFamily[] {
  const rows = [
    ["etcd_server_version", "server_version", "serverVersion", "Version of etcd's API."],
    ["etcd_server_go_version", "server_go_version", "runtimeVersion", "Version of the runtime."],
    ["etcd_server_id", "server_id", "memberId", "Id of this member."],
    ["etcd_cluster_version", "cluster_version", "clusterVersion", "Version of the cluster."],
    ["kvorum_engine_info", "engine", "engine", "1, labelled with this member's storage engine."],
  ] as const;
  // A version that was left stays in the metrics as 0, as in etcd.
  return rows.map(([name, label, fact, help]) => {
    const seen = new Set<string>();
    const samples = () => {
      const current = facts()[fact];
      if (current !== undefined) seen.add(current);
      return [...seen].map((value) => ({
        labels: { [label]: value } as Labels,
        value: value === current ? 1 : 0,
      }));
    };
    return { name, help, type: "gauge", samples };
  });
}

function buildFamily(): MetricFamily {
  const samples = [{ labels: { ...thisBuild() }, value: 1 }];
  const help = "Version and commit of this build of Kvorum.";
  return { name: "kvorum_build_info", help, type: "gauge", samples: () => samples };
}

/** One that was disarmed stays in the metrics as 0. */
function alarmsFamily(facts: () => NodeFacts): MetricFamily {
  const seen = new Map<string, Labels>();
  const samples = () => {
    const raised = new Set<string>();
    for (const { type, memberId } of facts().alarms ?? []) {
      raised.add(`${type} ${memberId}`);
      seen.set(`${type} ${memberId}`, { alarm_type: type, server_id: memberId });
    }
    return [...seen].map(([alarm, labels]) => ({ labels, value: raised.has(alarm) ? 1 : 0 }));
  };
  const help = "1 while an alarm is raised.";
  return { name: "etcd_debugging_server_alarms", help, type: "gauge", samples };
}

function gatesFamily(featureGates: FeatureGates): MetricFamily {
  const line = (name: string, stage: GateStage, isOn: boolean): Sample => ({
    labels: { name, stage },
    value: isOn ? 1 : 0,
  });
  const entries = Object.entries(gates) as [GateName, Gate][];
  const samples = entries.map(([name, { stage }]) => line(name, stage, featureGates[name]));
  for (const [name, stage] of Object.entries(STAGE_OF_GROUP)) {
    const isOn = entries.every(([gate, of]) => of.stage !== stage || featureGates[gate]);
    samples.push(line(name, stage, isOn));
  }
  const help = "1 for each feature gate that is on.";
  return { name: "etcd_server_feature_enabled", help, type: "gauge", samples: () => samples };
}

function scrapesFamily(scrapes: () => number): MetricFamily {
  return {
    name: "promhttp_metric_handler_requests_total",
    help: "Metrics pages served, by HTTP status.",
    type: "counter",
    samples: () => [{ labels: { code: "200" }, value: scrapes() }],
  };
}

/** Each engine has counters of its own, so their names are a label and not part of the metric's. */
function engineFamilies(counters: () => EngineCounters | undefined): MetricFamily[] {
  const samples = (type: "counter" | "gauge") => () =>
    Object.entries(counters() ?? {})
      .filter(([name]) => name.endsWith("_total") === (type === "counter"))
      // One value that is no number would make Prometheus reject the whole page.
      .filter(([, value]) => Number.isFinite(value))
      .map(([name, value]) => ({ labels: { name }, value }));
  return [
    {
      name: "kvorum_engine_activity_total",
      help: "The storage engine's own running totals since its store was opened, such as cache hits.",
      type: "counter",
      samples: samples("counter"),
    },
    {
      name: "kvorum_engine_state",
      help: "The storage engine's own figures of its state, such as free pages or files in a level.",
      type: "gauge",
      samples: samples("gauge"),
    },
  ];
}

interface CertificateFacts {
  /** The certificates and CAs in use; absent without TLS. */
  readonly certificates?: readonly Omit<kvorumpb.Certificate, "path" | "isExpiring">[] | undefined;
}

/** A renewal keeps the labels, so that it continues the series. */
function certificateFamilies(facts: () => CertificateFacts): MetricFamily[] {
  const family = (name: string, help: string, field: "notBeforeMs" | "notAfterMs") => ({
    name,
    help,
    type: "gauge" as const,
    samples: () =>
      (facts().certificates ?? []).map((one) => ({
        labels: { flag: one.flag, position: String(one.position), subject: one.subject },
        value: one[field] / 1000,
      })),
  });
  return [
    family(
      "kvorum_certificate_not_after_timestamp_seconds",
      "End of each certificate and CA in use, by its file's flag and its position there; seconds since the epoch.",
      "notAfterMs",
    ),
    family(
      "kvorum_certificate_not_before_timestamp_seconds",
      "Start of each certificate and CA in use, seconds since the epoch.",
      "notBeforeMs",
    ),
  ];
}
