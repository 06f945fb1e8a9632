import { cpuUsOf, type Figure, figureOf, latencyOf } from "./figure-cells.js";
import { formatBytes, formatLatency, formatNumber, formatRatio } from "./format.js";

const milliseconds = (ms: number): string => formatLatency(ms * 1000);
const perSecond = (rate: number): string => `${formatNumber(rate)}/s`;
const bytesPerSecond = (rate: number): string => `${formatBytes(rate)}/s`;
const percent = (share: number): string => `${formatNumber(share * 100)} %`;

/** Memory without pages of files, at most during a phase. */
function peakOf(workload: string, what: string): Figure {
  return {
    label: `memory, peak of ${what}`,
    workload,
    format: formatBytes,
    of: (run) => run.anonymousPeakBytes,
  };
}

/** The store without its log, as a share of the keys and values that it then holds. */
function diskOf(workload: string, label: string): Figure {
  return {
    label,
    workload,
    format: percent,
    of: (run) => run.storeBytes! / run.result.figures.dataBytes!,
  };
}

const FILL: readonly Figure[] = [
  {
    label: "fill",
    workload: "fill",
    format: bytesPerSecond,
    isLessBetter: false,
    of: (run) => run.result.ratePerSecond,
  },
  {
    label: "CPU time per GB",
    workload: "fill",
    format: milliseconds,
    of: (run) => (run.cpuSeconds! * 1000 * 1e9) / run.result.figures.dataBytes!,
  },
  {
    label: "bytes written per byte of data",
    workload: "fill",
    format: formatNumber,
    of: (run) => run.writeAmplification,
  },
  diskOf("fill", "disk, of the data"),
  peakOf("fill", "the fill"),
];

const RESTART: readonly Figure[] = [
  {
    label: "restart to the first answer",
    workload: "restart",
    format: milliseconds,
    of: figureOf("readyMs"),
  },
  {
    label: "CPU time of the restart",
    workload: "restart",
    format: milliseconds,
    of: figureOf("cpuMs"),
  },
  peakOf("restart", "the restart"),
  {
    label: "memory after the restart",
    workload: "restart",
    format: formatBytes,
    of: (run) => run.anonymousBytes,
  },
  {
    label: "restart after kill -9",
    workload: "crash",
    format: milliseconds,
    of: figureOf("readyMs"),
  },
  peakOf("crash", "that restart"),
];

const READS: readonly Figure[] = [
  {
    label: "range of one pod",
    workload: "range",
    format: perSecond,
    isLessBetter: false,
    of: (run) => run.result.ratePerSecond,
  },
  {
    label: "range of one pod, p99",
    workload: "range",
    format: formatLatency,
    of: latencyOf(({ p99Us }) => p99Us),
  },
  {
    label: "CPU time per range",
    workload: "range",
    format: formatLatency,
    of: cpuUsOf,
  },
  {
    label: "list of pods, 500 a page",
    workload: "list",
    format: perSecond,
    isLessBetter: false,
    of: (run) => run.result.ratePerSecond,
  },
  {
    label: "a page, p99",
    workload: "list",
    format: formatLatency,
    of: latencyOf(({ p99Us }) => p99Us),
  },
];

const CHANGES: readonly Figure[] = [
  {
    label: "changes of the cluster",
    workload: "compaction",
    format: perSecond,
    isLessBetter: false,
    of: figureOf("undisturbedPerSecond"),
  },
  {
    label: "changes, p99",
    workload: "compaction",
    format: formatLatency,
    of: figureOf("undisturbedP99Us"),
  },
  {
    label: "compaction of 100,000 changes",
    workload: "compaction",
    format: milliseconds,
    of: figureOf("compactionMs"),
  },
  {
    label: "changes during it, of those without",
    workload: "compaction",
    format: percent,
    isLessBetter: false,
    isShare: true,
    of: figureOf("rateShare"),
  },
  {
    label: "changes during it, p99",
    workload: "compaction",
    format: formatLatency,
    of: latencyOf(({ p99Us }) => p99Us),
  },
  {
    label: "total CPU time per change",
    workload: "compaction",
    format: formatLatency,
    of: cpuUsOf,
  },
  peakOf("compaction", "both"),
  diskOf("compaction", "disk after it, of the data"),
];

const WATCHED: readonly Figure[] = [
  {
    label: "changes, watched with old values",
    workload: "watched",
    format: perSecond,
    isLessBetter: false,
    of: (run) => run.result.ratePerSecond,
  },
  {
    label: "watched changes, p99",
    workload: "watched",
    format: formatLatency,
    of: latencyOf(({ p99Us }) => p99Us),
  },
  {
    label: "their events, p99",
    workload: "watched",
    format: formatLatency,
    of: figureOf("eventP99Us"),
  },
  peakOf("watched", "the watched changes"),
];

const LATE_WATCH: readonly Figure[] = [
  {
    label: "a late watch catches up",
    workload: "late-watch",
    format: milliseconds,
    of: figureOf("catchUpMs"),
  },
  {
    label: "its events meanwhile",
    workload: "late-watch",
    format: perSecond,
    isLessBetter: false,
    of: figureOf("eventsPerSecond"),
  },
  {
    label: "changes meanwhile",
    workload: "late-watch",
    format: perSecond,
    isLessBetter: false,
    of: (run) => run.result.ratePerSecond,
  },
  peakOf("late-watch", "the late watch"),
];

const STEADY = "compaction-steady";

const STEADY_COMPACTION: readonly Figure[] = [
  {
    label: "that compaction at a steady rate",
    workload: STEADY,
    format: milliseconds,
    of: figureOf("compactionMs"),
  },
  {
    label: "changes before it, p99",
    workload: STEADY,
    format: formatLatency,
    of: figureOf("undisturbedP99Us"),
  },
  {
    label: "changes beside it, p99",
    workload: STEADY,
    format: formatLatency,
    of: latencyOf(({ p99Us }) => p99Us),
  },
];

const SNAPSHOT: readonly Figure[] = [
  {
    label: "snapshot save",
    workload: "snapshot",
    format: milliseconds,
    of: figureOf("tookMs"),
  },
  {
    label: "size of the snapshot",
    workload: "snapshot",
    format: formatBytes,
    of: figureOf("snapshotBytes"),
  },
  {
    label: "changes at a steady rate, p99",
    workload: "snapshot",
    format: formatLatency,
    of: figureOf("undisturbedP99Us"),
  },
  {
    label: "changes beside the snapshot, p99",
    workload: "snapshot",
    format: formatLatency,
    of: latencyOf(({ p99Us }) => p99Us),
  },
  peakOf("snapshot", "the snapshot"),
];

const FOLLOWER: readonly Figure[] = [
  {
    label: "an emptied follower serves again",
    workload: "follower",
    format: milliseconds,
    of: figureOf("readyMs"),
  },
  {
    label: "its CPU time until then",
    workload: "follower",
    format: milliseconds,
    of: figureOf("cpuMs"),
  },
  {
    label: "times the copying of the files",
    workload: "follower",
    format: formatRatio,
    isShare: true,
    of: figureOf("timesCopy"),
  },
  peakOf("follower", "a member meanwhile"),
];

const UPDATES: readonly Figure[] = [
  {
    label: "a compaction a minute: changes, p99",
    workload: "updates",
    format: formatLatency,
    of: latencyOf(({ p99Us }) => p99Us),
  },
  {
    label: "the longest compaction",
    workload: "updates",
    format: milliseconds,
    of: figureOf("longestCompactionMs"),
  },
  diskOf("updates", "disk after them, of the data"),
  peakOf("updates", "them"),
];

/** The table of a store with a cluster's objects. */
export const STORE_FIGURES: readonly Figure[] = [
  ...FILL,
  ...RESTART,
  ...READS,
  ...CHANGES,
  ...STEADY_COMPACTION,
  ...WATCHED,
  ...LATE_WATCH,
  ...SNAPSHOT,
  ...FOLLOWER,
  ...UPDATES,
];
