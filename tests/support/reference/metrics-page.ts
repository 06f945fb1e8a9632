// docs/reference/metrics.md, from what the server's own metrics render.
import { nodeClock } from "@kvorum/base/node";
import { backupFamilies } from "../../../packages/server/src/operations/backup/node-backup.ts";
import { withDefaultGates } from "../../../packages/server/src/shared/config/feature-gates.ts";
import { createMetrics } from "../../../packages/server/src/shared/observe/metrics.ts";
import type { NodeStats } from "../../../packages/server/src/shared/observe/node-stats.ts";
import { code, page, prose, table } from "./markdown.ts";

export interface ScrapedMetric {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  /** The names of its labels; undefined if it has no sample. */
  readonly labels: readonly string[] | undefined;
}

type Feature = "backup" | "audit" | "limits";

/** The metrics that etcd does not have. */
const OWN = /^(kvorum|nodejs)_/;

/** @throws Error if a metric has no sample in `scrape`, so that its labels are unknown */
export async function metricsPage(): Promise<string> {
  const listed = new Set<string>();
  const tableOfNew = async (features: readonly Feature[]) => {
    const found = (await scrape(features)).filter(
      ({ name, labels }) => OWN.test(name) && labels !== undefined && !listed.has(name),
    );
    for (const { name } of found) listed.add(name);
    return table(
      ["metric", "type", "labels", "meaning"],
      found.map(({ name, type, labels, help }) => [
        code(name),
        type,
        code(...labels!),
        prose(help),
      ]),
    );
  };
  const blocks = [
    "# Metrics",
    "These are the metrics that Kvorum adds to etcd's at `/metrics`. They are the same for a " +
      "single member as for a cluster, and on every engine but for its own " +
      "[counters](../engines.md#counters). Counters start at 0 with the process.",
    "[Monitor](../operations/monitor.md#metrics) says what to watch, and explains the values of " +
      "the labels `queue`, `work` and `budget`. [Compatibility](../compatibility.md#metrics) " +
      "lists the metrics of etcd that differ or are absent.",
    "## On every member",
    await tableOfNew([]),
    "## With a continuous backup",
    "These appear with `--backup-url`.",
    await tableOfNew(["backup"]),
    "## With an audit log",
    "These appear with `--audit-log`.",
    await tableOfNew(["audit"]),
    "## With a limits file",
    "These appear with [`--limits-file`](../operations/limits.md). A series has either the label " +
      "`prefix` or `client`.",
    await tableOfNew(["limits"]),
  ];
  const missing = (await allMetrics()).find(({ name }) => OWN.test(name) && !listed.has(name));
  if (missing !== undefined) {
    throw new Error(`${missing.name} has no sample: give it one in metrics-page.ts`);
  }
  return page(blocks);
}

/** Every metric that a member can have, including those with etcd's names. */
export function allMetrics(): Promise<ScrapedMetric[]> {
  return scrape(["backup", "audit", "limits"]);
}

/** The metrics of a member that has these features. The values are made up, and never shown. */
async function scrape(features: readonly Feature[]): Promise<ScrapedMetric[]> {
  const status = { revision: 0, baseTimeMs: 0, uploadedBytes: 0, errors: 0, gaps: 0 };
  const archiver = {
    lagMs: 0,
    isLagKnown: true,
    isActive: true,
    status: { ...status, lastError: "any" },
    ownership: { role: { kind: "guest", problem: "any" } },
  } as const;
  const restore = { revision: 0, stateTimeMs: 0, timeMs: 0 };
  const labels = { prefix: "any", client: "any", limit: "any" };
  const limit = { labels, max: 0, used: 0, refusals: 0, delays: 0, isRate: true };
  const metrics = createMetrics({
    services: [],
    extensive: true,
    featureGates: withDefaultGates({}),
    clock: nodeClock,
    stats: () => new Proxy<NodeStats>({}, { get: () => 0 }),
    facts: () => ({
      serverVersion: "any",
      runtimeVersion: "any",
      memberId: "any",
      clusterVersion: "any",
      clusterId: "any",
      peers: [{ id: 1n, name: "any", isLearner: false }],
      engine: "any",
      engineCounters: { any: 0, any_total: 0 },
      limits: features.includes("limits") ? { isFileValid: true, uses: [limit] } : undefined,
      certificates: [{ flag: "any", position: 1, subject: "any", notBeforeMs: 0, notAfterMs: 0 }],
      corruption: "any",
      repairing: "any",
      lastRepair: { reason: "any", source: "any" },
    }),
    budgets: () => [{ name: "any", usedBytes: 0, limitBytes: 0 }],
    families: features.includes("backup")
      ? backupFamilies(
          () => archiver,
          () => restore,
        )
      : [],
  });
  if (features.includes("audit")) metrics.labelled.auditLines.cell("written");
  return parseMetrics(await metrics.text());
}

/** Reads Prometheus' text format. The label `le` of a histogram's buckets is left out. */
function parseMetrics(text: string): ScrapedMetric[] {
  const families = text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \S+ (\w+)$((?:\n[^#\n].*)*)/gm);
  return [...families].map(([, name, help, type, samples]) => {
    const labels = new Set([...samples!.matchAll(/[{,](\w+)="/g)].map(([, label]) => label!));
    labels.delete("le");
    return { name: name!, type: type!, help: help!, labels: samples ? [...labels] : undefined };
  });
}
