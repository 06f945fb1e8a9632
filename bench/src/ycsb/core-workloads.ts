import { runLoad } from "../load/session.js";
import { CACHED_READS, UNARY } from "../workloads/kv-workloads.js";
import type { Workload } from "../workloads/workload.js";
import { type Mix, mixOf } from "./mix.js";

/** Source: the files workloada to workloadf in YCSB's repository. */
export const CORE_MIXES = {
  a: { distribution: "zipfian", percent: { read: 50, update: 50 } },
  b: { distribution: "zipfian", percent: { read: 95, update: 5 } },
  c: { distribution: "zipfian", percent: { read: 100 } },
  d: { distribution: "latest", percent: { read: 95, insert: 5 } },
  e: { distribution: "zipfian", percent: { scan: 95, insert: 5 } },
  f: { distribution: "zipfian", percent: { read: 50, "read-modify-write": 50 } },
} as const satisfies Record<string, Mix>;

/** YCSB's core workloads A to F. */
export const YCSB_WORKLOADS: readonly Workload[] = Object.entries<Mix>(CORE_MIXES).map(
  ([letter, mix]) => {
    const parts = Object.entries(mix.percent).map(([kind, percent]) => `${percent} % ${kind}`);
    return {
      ...UNARY,
      ...CACHED_READS,
      name: `ycsb-${letter}`,
      title: `YCSB ${letter.toUpperCase()}: ${parts.join(", ")}, ${mix.distribution}`,
      isWrite: mix.percent.read !== 100,
      // Processes would insert the same keys.
      canSplit: mix.percent.insert === undefined,
      run: (context) => runLoad(context.load, mixOf(mix, context.load), context),
    };
  },
);
