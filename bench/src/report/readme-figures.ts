import { cpuUsOf, type Figure, latencyOf, rateFigure as rate } from "./figure-cells.js";
import { formatBytes, formatLatency } from "./format.js";

const p50 = (label: string, workload: string): Figure => ({
  label,
  workload,
  format: formatLatency,
  of: latencyOf(({ p50Us }) => p50Us),
});

const p99 = (label: string, workload: string): Figure => ({
  label,
  workload,
  format: formatLatency,
  of: latencyOf(({ p99Us }) => p99Us),
});

const memory = (label: string, workload: string): Figure => ({
  label,
  workload,
  format: formatBytes,
  of: (run) => run.rssBytes,
});

/** The lines of the README's table of one member; those that were not measured are left out. */
export const ONE_MEMBER: readonly Figure[] = [
  rate("put", "put"),
  rate("cached read of one key", "range"),
  rate("engine read of one key", "range-uncached"),
  rate("cached read, serializable", "range-serializable"),
  rate("20 % put, 80 % cached read", "mixed"),
  rate("txn: compare and put", "txn-put"),
  rate("one client: put", "put-alone"),
  rate("one client: cached read", "range-alone"),
  rate("range of 100,000 keys", "range-100k"),
  rate("watch: 1,000 watchers, 100 streams", "watch-1k"),
  rate("watch: 10,000 watchers, 10 streams", "watch-10k"),
  p50("answer of a put that 10,000 watch, p50", "watch-10k"),
  rate("Kubernetes-like mix", "kubernetes"),
  ...[..."abcdef"].map((letter) => rate(`YCSB ${letter.toUpperCase()}`, `ycsb-${letter}`)),
  { label: "server CPU of a put", workload: "put", format: formatLatency, of: cpuUsOf },
  memory("resident memory after puts", "put"),
];

/** The same of three members on one machine. */
export const THREE_MEMBERS: readonly Figure[] = [
  rate("put at the leader", "put@3-leader"),
  rate("put at a follower", "put@3-follower"),
  rate("cached read at the leader", "range@3-leader"),
  rate("cached read at a follower", "range@3-follower"),
  rate("engine read at the leader", "range-uncached@3-leader"),
  rate("engine read at a follower", "range-uncached@3-follower"),
  rate("20 % put, 80 % cached read at the leader", "mixed@3-leader"),
  rate("txn: compare and put at the leader", "txn-put@3-leader"),
  rate("one client: put at the leader", "put-alone@3-leader"),
  rate("watch: 1,000 watchers at the leader", "watch-1k@3-leader"),
  {
    label: "CPU of all members for a put",
    workload: "put@3-leader",
    format: formatLatency,
    of: cpuUsOf,
  },
  memory("resident memory of all members after puts", "put@3-leader"),
];

/** The lines of a run with `--rate`. A closed loop has none, since its latency is mostly queueing. */
export const LATENCIES: readonly Figure[] = Object.entries({
  put: "put",
  range: "cached read of one key",
  "range-uncached": "engine read of one key",
  "put@3-leader": "put at the leader of three members",
}).flatMap(([workload, label]) => [p50(`${label}, p50`, workload), p99(`${label}, p99`, workload)]);

/** The rows of the chart. */
export const CHARTED: readonly Figure[] = [
  rate("put", "put"),
  rate("cached read", "range"),
  rate("engine read", "range-uncached"),
  rate("put, one client", "put-alone"),
];
