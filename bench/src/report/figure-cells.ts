import type { Comparison, RunRecord } from "../compare/run-record.js";
import type { LatencySummary } from "../load/latency-histogram.js";
import { median } from "../statistics/median.js";
import { pairedRatio, type Ratio, type Verdict, verdictOf } from "../statistics/paired-ratio.js";
import { type Ranking, rank } from "../statistics/ranking.js";
import { formatFinding, formatNumber } from "./format.js";
import { rateOf, runsOf, samplesOf } from "./summary.js";

/** A figure of the runs of one workload. */
export interface Figure {
  readonly label: string;
  readonly workload: string;
  /** Undefined where the run did not measure it. */
  readonly of: (run: RunRecord) => number | undefined;
  readonly format: (value: number) => string;
  /** False where more is better; less is, unless given. */
  readonly isLessBetter?: boolean;
  /** The figure is already a ratio, so comparing it with another server's says nothing. */
  readonly isShare?: true;
}

/** A figure with what every target makes of it: a line of a table. */
export interface FigureLine {
  readonly label: string;
  readonly isLessBetter: boolean;
  readonly cells: readonly FigureCell[];
  /** Among the engines. */
  readonly ranking: Ranking;
}

export interface FigureCell {
  readonly target: string;
  readonly isReference: boolean;
  /** "-" where nothing was measured. */
  readonly text: string;
  /** To the reference; undefined for the reference, and for figures that are ratios themselves. */
  readonly ratio: Ratio | undefined;
  readonly verdict: Verdict;
}

/** Medians over the rounds, and ratios paired by round. */
export function figureLine(comparison: Comparison, figure: Figure): FigureLine {
  const { label, workload, of, format, isLessBetter = true, isShare } = figure;
  const { targets } = comparison;
  const reference = targets.find(({ isReference }) => isReference)?.name;
  const samples = (target: string) => samplesOf(runsOf(comparison, workload, target), of);
  const cells = targets.map(({ name, isReference }) => {
    const value = median([...samples(name).values()]);
    const isHeld = !isReference && reference !== undefined && isShare !== true;
    const ratio = isHeld ? pairedRatio(samples(name), samples(reference)) : undefined;
    return {
      target: name,
      isReference,
      ratio,
      text: Number.isFinite(value) ? format(value) : "-",
      verdict: verdictOf(ratio, { isLessBetter }),
    };
  });
  // The race is between engines: etcd is only their yardstick.
  const engines = targets.filter(({ name }) => !/^etcd\b/.test(name) && isShare !== true);
  const contenders = new Map(engines.map(({ name }) => [name, samples(name)]));
  return { label, isLessBetter, cells, ranking: rank(contenders, { isLessBetter }) };
}

/** The rate of a workload as a figure. */
export function rateFigure(label: string, workload: string): Figure {
  return { label, workload, format: formatNumber, isLessBetter: false, of: rateOf };
}

/** "318 MiB (0.61x, 0.55-0.68)". */
export function withRatio({ text, ratio }: FigureCell): string {
  return ratio === undefined ? text : `${text} (${formatFinding(ratio)})`;
}

/** A percentile of a run; undefined where no call was answered. */
export function latencyOf(
  pick: (latency: LatencySummary) => number,
): (run: RunRecord) => number | undefined {
  return ({ result }) => (result.latency.count === 0 ? undefined : pick(result.latency));
}

/** A further figure of a workload; undefined where it has none. */
export function figureOf(name: string): (run: RunRecord) => number | undefined {
  return (run) => run.result.figures[name];
}

/** Server CPU time for each thing counted; it covers the warm-up, and so does the total. */
export function cpuUsOf({ cpuSeconds, result }: RunRecord): number | undefined {
  return cpuSeconds === undefined || result.total === 0
    ? undefined
    : (cpuSeconds * 1e6) / result.total;
}
