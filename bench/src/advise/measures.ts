import { type Figure, figureOf, latencyOf } from "../report/figure-cells.js";
import { formatBytes, formatLatency, formatNumber } from "../report/format.js";
import { rateOf } from "../report/summary.js";

/** What `--prefer` takes. */
export const PREFERENCES = ["latency", "throughput", "disk", "memory"] as const;
export type Preference = (typeof PREFERENCES)[number];

/** A row of the advice. */
export interface Measure extends Figure {
  /** What exactly was measured. */
  readonly detail: string;
  /** Its weight if nothing is preferred. */
  readonly weight: number;
  /** The preference under which it counts most. */
  readonly serves?: Preference;
}

const perSecond = (rate: number): string => `${formatNumber(rate)}/s`;
const milliseconds = (ms: number): string => formatLatency(ms * 1000);
const RATE = { of: rateOf, format: perSecond, isLessBetter: false };

/** docs/choosing-an-engine.md states these weights: change both together. */
export const MEASURES: readonly Measure[] = [
  {
    label: "sustained writes",
    detail: "until committed",
    workload: "put",
    ...RATE,
    weight: 2,
    serves: "throughput",
  },
  {
    label: "p99 of writes",
    detail: "at a steady rate",
    workload: "put-steady",
    of: latencyOf(({ p99Us }) => p99Us),
    format: formatLatency,
    weight: 2,
    serves: "latency",
  },
  {
    label: "engine reads",
    detail: "one key",
    workload: "range-uncached",
    ...RATE,
    weight: 2,
    serves: "throughput",
  },
  {
    label: "lists",
    detail: "pages",
    workload: "list",
    ...RATE,
    weight: 1,
    serves: "throughput",
  },
  {
    label: "compaction",
    detail: "of equal history",
    workload: "compaction",
    of: figureOf("tookMs"),
    format: milliseconds,
    weight: 1,
  },
  {
    label: "writes in compaction",
    detail: "until committed",
    workload: "put-during-compaction",
    ...RATE,
    weight: 1,
  },
  {
    label: "restart",
    detail: "to the first read",
    workload: "restart",
    of: figureOf("readyMs"),
    format: milliseconds,
    weight: 1,
  },
  {
    label: "disk",
    detail: "without the WAL",
    workload: "restart",
    of: (run) => run.storeBytes,
    format: formatBytes,
    weight: 2,
    serves: "disk",
  },
  {
    label: "bytes written",
    detail: "per byte put",
    workload: "put",
    of: (run) => run.writeAmplification,
    format: formatNumber,
    weight: 1,
    serves: "disk",
  },
  {
    label: "memory",
    detail: "peak, equal work",
    workload: "overwrite",
    format: formatBytes,
    // 0 where the system does not tell.
    of: (run) => run.anonymousPeakBytes || undefined,
    weight: 1,
    serves: "memory",
  },
];

/** The share of the whole weight that the preferred rows get. */
const PREFERRED_SHARE = 0.75;

/** The weights of `measures`, which add up to 1. */
export function weightsOf(measures: readonly Measure[], prefer: Preference | undefined): number[] {
  const isPreferred = ({ serves }: Measure): boolean => prefer !== undefined && serves === prefer;
  const sum = (some: readonly Measure[]) => some.reduce((total, { weight }) => total + weight, 0);
  const preferred = sum(measures.filter(isPreferred));
  const others = sum(measures) - preferred;
  if (preferred === 0 || others === 0) return measures.map(({ weight }) => weight / sum(measures));
  return measures.map((measure) =>
    isPreferred(measure)
      ? (PREFERRED_SHARE * measure.weight) / preferred
      : ((1 - PREFERRED_SHARE) * measure.weight) / others,
  );
}
