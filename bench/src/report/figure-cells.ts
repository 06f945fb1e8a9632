import { type Comparison, isEtcd } from "../compare/run-record.ts";
import { median } from "../statistics/median.ts";
import { pairedRatio, type Ratio, type Verdict, verdictOf } from "../statistics/paired-ratio.ts";
import { type Ranking, rank } from "../statistics/ranking.ts";
import { formatFinding, TOO_FEW_CALLS } from "./format.ts";
import type { Quantity } from "./quantities.ts";
import { runsOf, samplesOf } from "./summary.ts";

/** A quantity of the runs of one workload. Code selects it by these, never by its label. */
export interface Figure extends Quantity {
  readonly workload: string;
  readonly label: string;
}

export type FigureRow = readonly [workload: string, label: string, quantity: Quantity];

export function figuresOf(rows: readonly FigureRow[]): Figure[] {
  return rows.map(([workload, label, quantity]) => ({ workload, label, ...quantity }));
}

/** A figure with what every target makes of it: a line of a table. */
export interface FigureLine {
  readonly workload: string;
  readonly label: string;
  readonly isLessBetter: boolean;
  readonly cells: readonly FigureCell[];
  /** All servers take part. No winner has a median that is worse than that of an etcd. */
  readonly ranking: Ranking;
}

export interface FigureCell {
  readonly target: string;
  readonly isReference: boolean;
  /** "-", "not measured" or "too few calls" where there is no value. */
  readonly text: string;
  /** To the reference; undefined for the reference, and for figures that are ratios themselves. */
  readonly ratio: Ratio | undefined;
  readonly verdict: Verdict;
}

const NOT_MEASURED = "not measured";

/** Explains that text, if a cell has it; else "". */
export function notMeasuredNote(lines: readonly FigureLine[]): string {
  return lines.some(({ cells }) => cells.some(({ text }) => text === NOT_MEASURED))
    ? "Cold reads are measured only where they come from a disk. That needs Linux, a " +
        "--scratch-dir that is no tmpfs, and a store of 12 MiB or more that its engine reads from files."
    : "";
}

/** Medians over the rounds, and ratios paired by round. */
export function figureLine(comparison: Comparison, figure: Figure): FigureLine {
  const { label, workload, format, isLessBetter = true, isShare } = figure;
  const { targets } = comparison;
  const reference = targets.find(({ isReference }) => isReference)?.name;
  const samples = (target: string) => samplesOf(runsOf(comparison, workload, target), figure);
  const medianOf = (target: string) => median([...samples(target).values()]);
  // The report of an earlier release does not list the workload, and a failed target has no runs.
  const isListed = figure.needsDisk && comparison.workloads.some(({ name }) => name === workload);
  const absent = (name: string): string => {
    const runs = runsOf(comparison, workload, name);
    const hasCalls = runs.some(({ result }) => result.latency.count > 0);
    if (hasCalls && runs.some((run) => figure.isTooShort?.(run))) return TOO_FEW_CALLS;
    const hasRuns = comparison.runs.some(({ target }) => target === name);
    return isListed && !isEtcd({ name }) && hasRuns ? NOT_MEASURED : "-";
  };
  const cells = targets.map(({ name, isReference }) => {
    const value = medianOf(name);
    const isHeld = !isReference && reference !== undefined && isShare !== true;
    const ratio = isHeld ? pairedRatio(samples(name), samples(reference)) : undefined;
    return {
      target: name,
      isReference,
      ratio,
      text: Number.isFinite(value) ? format(value) : absent(name),
      verdict: verdictOf(ratio, { isLessBetter }),
    };
  });
  const contenders = new Map((isShare ? [] : targets).map(({ name }) => [name, samples(name)]));
  const ranking = rank(contenders, { isLessBetter });
  const beatsEtcd = (name: string): boolean =>
    !targets.filter(isEtcd).some((etcd) => {
      const lead = medianOf(etcd.name) - medianOf(name);
      return isLessBetter ? lead < 0 : lead > 0;
    });
  const winners = ranking.winners.filter(beatsEtcd);
  return { workload, label, isLessBetter, cells, ranking: { ...ranking, winners } };
}

export function hasValues({ cells }: FigureLine): boolean {
  return cells.some(({ text }) => text !== "-");
}

/** "318 MiB (0.61x, 0.55-0.68)". */
export function withRatio({ text, ratio }: FigureCell): string {
  return ratio === undefined ? text : `${text} (${formatFinding(ratio)})`;
}
