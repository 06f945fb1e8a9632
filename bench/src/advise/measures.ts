import type { Figure } from "../report/figure-cells.ts";
import * as q from "../report/quantities.ts";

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
  readonly serves: Preference | undefined;
}

type Row = [
  workload: string,
  label: string,
  detail: string,
  q.Quantity,
  weight: number,
  Preference?,
];

/**
 * docs/choosing-an-engine.md states these weights: change both together. Cold reads count only
 * with `--exceeds-memory`, and a row of weight 0 is only shown.
 */
const ROWS: readonly Row[] = [
  ["put", "sustained writes", "until committed", q.RATE, 2, "throughput"],
  ["put-steady", "p99 of writes", "at a steady rate", q.P99, 2, "latency"],
  ["put-steady", "CPU per write", "at a steady rate", q.CPU, 0],
  ["range-uncached", "engine reads", "one key", q.RATE, 2, "throughput"],
  ["list", "lists", "pages", q.RATE, 1, "throughput"],
  ["compaction", "compaction", "of equal history", q.milliseconds("tookMs"), 1],
  ["put-during-compaction", "writes in compaction", "until committed", q.RATE, 1],
  ["restart", "restart", "to the first read", q.milliseconds("readyMs"), 1],
  ["restart", "disk", "without the WAL", q.STORE, 2, "disk"],
  ["put", "bytes written", "per byte put", q.WRITTEN, 1, "disk"],
  ["overwrite", "memory", "peak, equal work", q.PEAK_MEMORY, 1, "memory"],
  ["get-cold", "cold reads", "the engine alone", q.COLD.rate, 4, "throughput"],
  ["get-cold", "p99 of cold reads", "the engine alone", q.COLD.p99, 2, "latency"],
  ["get-cold", "bytes per cold read", "the engine alone", q.COLD.readBytes, 1, "disk"],
];

export const MEASURES: readonly Measure[] = ROWS.map(
  ([workload, label, detail, quantity, weight, serves]) => ({
    ...quantity,
    workload,
    label,
    detail,
    weight,
    serves,
  }),
);

/** The rows of a report with a replay, which takes the place of the plain puts. */
export const REPLAY_MEASURES: readonly Measure[] = MEASURES.map((measure) => ({
  ...measure,
  workload: measure.workload.replace(/^put(?=$|-steady)/, "replay"),
}));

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
