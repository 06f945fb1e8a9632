import { BenchError } from "../bench-error.ts";
import { LEASE_KEEPALIVE } from "./coordination/lease-keepalive.ts";
import { LOCK_CONTENTION } from "./coordination/lock-contention.ts";
import { parseMix, workloadOf } from "./kv/mix.ts";
import { KV_WORKLOADS, WIDE_WORKLOADS, YCSB_WORKLOADS } from "./kv/presets.ts";
import { PUT_WHILE_COMPACTING, PUT_WHILE_DEFRAGMENTING } from "./maintenance/disturbed-put.ts";
import { RESTART, SNAPSHOT_RESTORE, SNAPSHOT_SAVE, START } from "./maintenance/maintenance.ts";
import { watchFanout } from "./watch/watch-fanout.ts";
import { WATCH_LATENCY } from "./watch/watch-latency.ts";
import { WATCH_SLOW } from "./watch/watch-slow.ts";
import type { Workload } from "./workload.ts";

/** The workloads of a full comparison, in the order of a report. */
export const USUAL_WORKLOADS: readonly Workload[] = [
  ...family("Keys and transactions", KV_WORKLOADS),
  ...family("Ranges of many keys", WIDE_WORKLOADS),
  ...family("Watches", [
    watchFanout("watch-1k", { watchers: 1000, watchStreams: 100, puts: 1000 }),
    watchFanout("watch-10k", { watchers: 10_000, watchStreams: 10, puts: 100 }),
    WATCH_LATENCY,
    WATCH_SLOW,
  ]),
  ...family("Leases and locks", [LEASE_KEEPALIVE, LOCK_CONTENTION]),
  ...family("Maintenance", [
    PUT_WHILE_COMPACTING,
    PUT_WHILE_DEFRAGMENTING,
    SNAPSHOT_SAVE,
    SNAPSHOT_RESTORE,
    RESTART,
    START,
  ]),
];

/** Every workload. YCSB's run only when they are named. */
export const WORKLOADS: readonly Workload[] = [
  ...USUAL_WORKLOADS,
  ...family("YCSB", YCSB_WORKLOADS),
];

function family(name: string, workloads: readonly Workload[]): Workload[] {
  return workloads.map((workload) => ({ ...workload, family: name }));
}

/** The workloads or mixes with these names; "ycsb" stands for all six. @throws BenchError "USAGE" */
export function findWorkloads(names: readonly string[]): Workload[] {
  const ycsb = YCSB_WORKLOADS.map(({ name }) => name);
  return names
    .flatMap((name) => (name === "ycsb" ? ycsb : [name]))
    .map((name) => {
      if (/[:+]/.test(name)) return { ...workloadOf(parseMix(name)), family: "Mixes" };
      const found = WORKLOADS.find((workload) => workload.name === name);
      if (found !== undefined) return found;
      const known = WORKLOADS.map((workload) => workload.name).join(", ");
      const remedy = `there are: ${known}, ycsb, and mixes such as put:40+delete:10+range:50`;
      throw new BenchError("USAGE", `no workload is called ${name}; ${remedy}`);
    });
}

/** Those that the goals of the design name, for a quick look. */
export const QUICK_WORKLOADS: readonly string[] = [
  "put",
  "range",
  "range-uncached",
  "range-serializable",
  "mixed",
  "txn-put",
  "put-alone",
  "range-alone",
  "watch-1k",
  "watch-10k",
];

/** Those that tell most of a cluster, where each runs at two members. */
export const CLUSTER_WORKLOADS: readonly string[] = [
  "put",
  "range",
  "range-uncached",
  "range-serializable",
  "mixed",
  "txn-put",
  "put-alone",
  "range-alone",
  "watch-1k",
  "lease-keepalive",
];
