import { createPrng } from "@kvorum/base";
import type { Comparison, ReportedWorkload, RunRecord } from "../compare/run-record.ts";

/**
 * Made-up reports of every kind, in the JSON format of the release that added them. Their names are spelled out, so they
 * stand for files that users have saved: don't adapt them when the bench changes.
 */

interface Sketch {
  readonly kind?: string;
  readonly options: Comparison["options"];
  readonly targets: readonly string[];
  readonly workloads: readonly (string | Omit<ReportedWorkload, "title">)[];
  /** The further figures of each workload's runs, by the workload's name. */
  readonly figures?: Readonly<Record<string, string>>;
}

function reportOf({ kind, options, targets, workloads, figures = {} }: Sketch): Comparison {
  const prng = createPrng(1);
  const rows = workloads.map((row) => (typeof row === "string" ? { name: row } : row));
  const runOf = (workload: string, i: number, round: number): RunRecord => {
    // Targets differ by more than rounds do, in a direction that changes from figure to figure.
    let direction = workload.length;
    const near = (value: number) =>
      value * (1 + (direction++ % 3) * 0.4) ** (i % 2 || -i / 2) * (1 + prng.below(30) / 1000);
    const [p50Us, p99Us, ratePerSecond] = [near(900), near(4000), near(20_000)];
    const names = figures[workload]?.split(" ") ?? [];
    const isPart = workload.includes(": ");
    // The engines of 0.2.0 had no latencies, CPU time or memory.
    const hasServer = kind !== "engines" || "steady" in figures;
    return {
      workload,
      target: targets[i]!,
      round,
      result: {
        unit: workload.startsWith("snapshot-") ? "bytes" : "requests",
        ratePerSecond,
        count: 1000,
        total: 1200,
        seconds: near(2),
        writes: 0,
        errors: {},
        latency: {
          count: hasServer ? 1000 : 0,
          meanUs: 1,
          p50Us,
          p90Us: 1,
          p99Us,
          p999Us: 9e3,
          maxUs: near(3e4),
        },
        curve: [0.5, 0.99].map((fraction) => ({ fraction, latencyUs: fraction * p99Us })),
        timeline: [0, 1000].map((atMs) => ({ atMs, ratePerSecond, p50Us, p99Us })),
        figures: Object.fromEntries(
          names.map((name) => [
            name,
            near(/(Ratio|Share)$/.test(name) ? 0.5 : /Amplification/.test(name) ? 2 : 7e4),
          ]),
        ),
        ...(names.includes("rateShare") && { bands: [{ fromMs: 500, toMs: 900 }] }),
        ...(!isPart && { processesCpuSeconds: near(0.2) }),
        histogram: "",
      },
      cpuSeconds: isPart || !hasServer ? undefined : near(0.3),
      rssBytes: isPart || !hasServer ? undefined : near(2e8),
      writeAmplification: near(3),
      ...(hasServer && { rssPeakBytes: near(3e8), diskBytes: near(9e7) }),
      ...(hasServer && { anonymousBytes: near(1e8), anonymousPeakBytes: near(1.5e8) }),
      storeBytes: near(8e4),
    };
  };
  const rounds = Array.from({ length: Number(options.rounds) }, (_, round) => round);
  return {
    ...(kind !== undefined && { kind }),
    command: "kvorum-bench <flags>",
    commit: "0123abc",
    startedAt: "2027-01-01T00:00:00.000Z",
    machine: { processor: "2 x Any", memory: "8 GiB", system: "linux 6.1", node: "v24.0.0" },
    options,
    targets: targets.map((name, i) => ({
      name,
      isReference: i === 0,
      version: name === "etcd" ? "3.7.1" : "0.2.0",
      backend: name === "etcd" ? undefined : name.slice("kvorum ".length),
    })),
    workloads: rows.map((row) => ({ ...row, title: `title of ${row.name}` })),
    runs: rows.flatMap(({ name }) =>
      rounds.flatMap((round) => targets.map((_, i) => runOf(name, i, round))),
    ),
    failures: [],
  } as Comparison;
}

const SERVERS = ["etcd", "kvorum lmdb"];
const LOAD = {
  rounds: 3,
  secondsPerRun: 2,
  connections: 20,
  streamsPerConnection: 50,
  loop: "closed",
  keys: 100_000,
  keyBytes: 16,
  valueBytes: 256,
};

const points = (axis: string, curves: readonly string[]) =>
  curves.flatMap((curve) =>
    [10, 1000].map((value) => ({
      name: `${curve}@${value}-${axis}`,
      point: { axis, value, curve },
    })),
  );

export const REPORTS = {
  compare: {
    ...reportOf({
      kind: "compare",
      options: LOAD,
      targets: [...SERVERS, "kvorum ./mine.mjs"],
      workloads: ["put", "range", "range-uncached", "watch-10k", "ycsb-a", "put@3-leader"],
      figures: { range: "cacheHitRatio" },
    }),
    failures: [{ workload: "put", target: "etcd", round: 3, reason: "no /a/file | <b>" }],
  },
  // The first release wrote no kind.
  "compare-open-loop": reportOf({
    options: { ...LOAD, rounds: 1, loop: "open, 3000/s", transport: "TLS" },
    targets: SERVERS,
    workloads: ["put", "range"],
  }),
  growth: reportOf({
    kind: "growth",
    options: { ...LOAD, rounds: 1 },
    targets: SERVERS,
    workloads: [...points("keys", ["fill", "put", "range"]), ...points("connections", ["put"])],
  }),
  advise: reportOf({
    kind: "advise",
    options: { data: "Some keys", rounds: 3, members: "1", prefer: "disk", steadyRate: 1000 },
    targets: ["kvorum lmdb", "kvorum leveldb", "kvorum sqlite?values=zstd"],
    workloads: [
      "range-uncached list restart overwrite put-steady compaction put",
      "put-during-compaction",
    ].flatMap((names) => names.split(" ")),
    figures: { "range-uncached": "cacheHitRatio", restart: "readyMs", compaction: "tookMs" },
  }),
  replay: reportOf({
    kind: "replay",
    options: {
      data: "A snapshot",
      rounds: 3,
      members: 3,
      transport: "TLS",
      steadyRate: 200,
      history: "its revisions",
      compactions: "two",
      traffic: "Some",
      coverage: "most",
    },
    targets: SERVERS,
    workloads: ["replay", "replay-steady"],
    figures: { "replay-steady": "readP99Us" },
  }),
  engines: reportOf({
    kind: "engines",
    options: { rounds: 3, keys: 50_000, valueBytes: 256, incompressibleShare: 1 },
    targets: ["kvorum lmdb", "kvorum leveldb", "kvorum ./mine.mjs"],
    workloads: [
      "commit-many get scan get-beside-commits",
      "reopen commit-one delete defragment",
    ].flatMap((names) => names.split(" ")),
  }),
  "engines-steady": reportOf({
    kind: "engines",
    options: { rounds: 3, keys: 50_000, valueBytes: 256, incompressibleShare: 1 },
    targets: ["kvorum lmdb", "kvorum leveldb"],
    workloads: ["commit-many", "get", "commit-one", "steady", "get-cold"],
    figures: { steady: "spaceAmplification peakSpaceAmplification", "get-cold": "readBytesPerGet" },
  }),
} satisfies Record<string, Comparison>;
