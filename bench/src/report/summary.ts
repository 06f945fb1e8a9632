import { type Comparison, isEmpty, type RunRecord } from "../compare/run-record.ts";
import { median, spread } from "../statistics/median.ts";
import { pairedRatio, type Ratio, type Samples } from "../statistics/paired-ratio.ts";
import { TOO_FEW_CALLS } from "./format.ts";
import { type Quantity, RATE } from "./quantities.ts";

/** One workload on one target over all rounds: what every form of the report shows. */
export interface Summary {
  readonly target: string;
  readonly runs: readonly RunRecord[];
  readonly unit: string;
  readonly ratePerSecond: number;
  readonly rateMin: number;
  readonly rateMax: number;
  /** (max - min) / median; NaN after one round. */
  readonly spread: number;
  /** To the reference, pairwise by round; undefined without one. */
  readonly ratio: Ratio | undefined;
  readonly errors: number;
  readonly figures: Readonly<Record<string, number>>;
  /** The run whose rate is nearest to the median, for curves and timelines. */
  readonly typical: RunRecord;
}

/** Undefined where no run measured anything. */
export function summarize(
  comparison: Comparison,
  workload: string,
  target: string,
): Summary | undefined {
  const all = runsOf(comparison, workload, target);
  const runs = all.filter((run) => !isEmpty(run));
  const [first] = runs;
  if (first === undefined) return undefined;
  const rates = runs.map((run) => run.result.ratePerSecond);
  const ratePerSecond = median(rates);
  const far = (run: RunRecord): number => Math.abs(run.result.ratePerSecond - ratePerSecond);
  return {
    target,
    runs,
    unit: first.result.unit,
    ratePerSecond,
    spread: spread(rates),
    rateMin: Math.min(...rates),
    rateMax: Math.max(...rates),
    ratio: ratioToReference(comparison, workload, target),
    errors: errorsOf(all) + failuresOf(comparison, workload, target),
    figures: mergeFigures(runs),
    typical: runs.reduce((best, run) => (far(run) < far(best) ? run : best)),
  };
}

/** A summary for each target that has measured the workload. */
export function summariesOf(report: Comparison, workload: string): Summary[] {
  return report.targets.flatMap(({ name }) => summarize(report, workload, name) ?? []);
}

export function runsOf({ runs }: Comparison, workload: string, target: string): RunRecord[] {
  return runs
    .filter((run) => run.workload === workload && run.target === target)
    .sort((a, b) => a.round - b.round);
}

export function failuresOf({ failures }: Comparison, workload: string, target: string): number {
  return failures.filter((run) => run.workload === workload && run.target === target).length;
}

/**
 * A measure of runs by round; runs that lack it are left out. It is empty if a round has too few
 * calls for the measure: that is usually the slowest round, and the others would look too good.
 */
export function samplesOf(
  runs: readonly RunRecord[],
  { of, isTooShort }: Pick<Quantity, "of" | "isTooShort">,
): Samples {
  if (isTooShort !== undefined && runs.some(isTooShort)) return new Map();
  const all = runs.map((run) => [run.round, of(run) ?? Number.NaN] as const);
  return new Map(all.filter(([, value]) => Number.isFinite(value)));
}

/** NaN if no run measured it. */
export function medianOf(runs: readonly RunRecord[], quantity: Quantity): number {
  return median([...samplesOf(runs, quantity).values()]);
}

/**
 * The weighted geometric mean of a server's figures in each complete round, those inverted of which
 * less is better. Its unit means nothing; the ratio of two servers' merits does.
 * @param weights default: equal ones
 */
export function meritsOf(
  report: Comparison,
  target: string,
  figures: readonly (Quantity & { readonly workload: string })[],
  weights: readonly number[] = figures.map(() => 1 / figures.length),
): Samples {
  const all = figures.map((one) => samplesOf(runsOf(report, one.workload, target), one));
  const rounds = [...(all[0]?.keys() ?? [])].filter((round) => all.every((one) => one.has(round)));
  const merit = (round: number): number =>
    figures.reduce((product, { isLessBetter = true }, i) => {
      return product * all[i]!.get(round)! ** (isLessBetter ? -weights[i]! : weights[i]!);
    }, 1);
  return new Map(rounds.map((round) => [round, merit(round)]));
}

/** A column of a table whose rows are summaries. */
export type Column = readonly [head: string, cell: (summary: Summary) => string];

/** The cell with a quantity's median, or with the reason why only some rounds have it. */
export function shown(quantity: Quantity): Column[1] {
  return ({ runs }) => {
    const value = medianOf(runs, quantity);
    const isWithheld = Number.isNaN(value) && samplesOf(runs, { of: quantity.of }).size > 0;
    return isWithheld ? (quantity.tooShortText ?? TOO_FEW_CALLS) : quantity.format(value);
  };
}

/** The cache hit ratio of each target that has one. */
export function hitRatios(report: Comparison, workload: string): number[] {
  return summariesOf(report, workload).flatMap(({ figures }) => figures.cacheHitRatio ?? []);
}

function ratioToReference(
  comparison: Comparison,
  workload: string,
  target: string,
): Ratio | undefined {
  const reference = comparison.targets.find(({ isReference }) => isReference)?.name;
  if (reference === undefined) return undefined;
  if (reference === target) return { value: 1, interval: undefined };
  const rates = (name: string) => samplesOf(runsOf(comparison, workload, name), RATE);
  return pairedRatio(rates(target), rates(reference));
}

function errorsOf(runs: readonly RunRecord[]): number {
  let sum = 0;
  for (const run of runs) for (const times of Object.values(run.result.errors)) sum += times;
  return sum;
}

function mergeFigures(runs: readonly RunRecord[]): Record<string, number> {
  const names = Object.keys(runs[0]!.result.figures);
  const ofAllRounds = (name: string): number => {
    const values = runs.map((run) => run.result.figures[name] ?? Number.NaN);
    return values.some(Number.isNaN) ? Number.NaN : median(values);
  };
  return Object.fromEntries(names.map((name) => [name, ofAllRounds(name)]));
}
