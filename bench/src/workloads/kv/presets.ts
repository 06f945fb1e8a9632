import { PAGE_KEYS } from "./dataset.ts";
import { type Mix, workloadOf } from "./mix.ts";

type Preset = readonly [name: string, title: string, calls: Mix["calls"], more?: Partial<Mix>];

/** One client with one call at a time: the latency of an idle server. */
const ALONE = { width: { connections: 1, streams: 1 } };
/** Few calls at a time, or their responses would fill the machine's memory. */
const NARROW = { width: { connections: 4, streams: 1 } };
const SLOW = { ...NARROW, isSlow: true } as const;
const UNCACHED = { isUncached: true } as const;
const ALL_KEYS = "all keys (100,000 at most)";

export const KV_WORKLOADS = workloadsOf([
  ["put", "put, until the engine has committed", { put: 1 }],
  ["range", "cached read of one key, linearizable", { range: 1 }],
  [
    "range-uncached",
    "engine read of one key, linearizable: the member's cache is off",
    { range: 1 },
    UNCACHED,
  ],
  ["range-serializable", "cached read of one key, serializable", { "range-serializable": 1 }],
  ["mixed", "20 % put, 80 % cached read, linearizable", { put: 20, range: 80 }],
  ["txn-put", "transaction: compare and put", { txn: 1 }],
  ["txn-mixed", "20 % compare-and-put, 80 % cached read", { txn: 20, range: 80 }],
  ["put-alone", "put, one client, one at a time", { put: 1 }, ALONE],
  ["range-alone", "cached read, one client, one at a time", { range: 1 }, ALONE],
]);

export const WIDE_WORKLOADS = workloadsOf([
  ["range-10", "range of 10 keys", { "range-10": 1 }, { width: { connections: 4, streams: 50 } }],
  [
    "list",
    `pages of ${PAGE_KEYS} keys from anywhere in the store`,
    { list: 1 },
    { ...SLOW, unit: "pages" },
  ],
  ["range-100k", `range of ${ALL_KEYS}`, { "range-100k": 1 }, SLOW],
  ["range-stream", `RangeStream of ${ALL_KEYS}`, { "range-stream": 1 }, SLOW],
  ["range-keys-only", "range of 1,000 keys, keys only", { "range-keys-only": 1 }, NARROW],
  ["range-count", `count of ${ALL_KEYS}`, { "range-count": 1 }, NARROW],
]);

/** Source: the files workloada to workloadf in YCSB's repository. */
export const YCSB_WORKLOADS = workloadsOf([
  ycsb("a", { range: 50, put: 50 }),
  ycsb("b", { range: 95, put: 5 }),
  ycsb("c", { range: 100 }),
  ycsb("d", { range: 95, insert: 5 }, "latest"),
  ycsb("e", { scan: 95, insert: 5 }),
  ycsb("f", { range: 50, "read-modify-write": 50 }),
]);

function ycsb(
  letter: string,
  calls: Mix["calls"],
  distribution: "zipfian" | "latest" = "zipfian",
): Preset {
  const shares = Object.entries(calls).map(([call, percent]) => `${percent} % ${call}`);
  const title = `YCSB ${letter.toUpperCase()}: ${shares.join(", ")}; ${distribution} by default`;
  return [`ycsb-${letter}`, title, calls, { distribution }];
}

function workloadsOf(presets: readonly Preset[]) {
  return presets.map(([name, title, calls, more]) => workloadOf({ name, title, calls, ...more }));
}
