import { type Comparison, isEtcd, type ReportedTarget } from "../compare/run-record.ts";
import { rowName } from "../compare/settings.ts";
import { hasFaults } from "../report/conditions.ts";
import { type FigureLine, figureLine, hasValues } from "../report/figure-cells.ts";
import { formatNumber, formatPercent } from "../report/format.ts";
import { hitRatios, meritsOf, runsOf, samplesOf } from "../report/summary.ts";
import { pairedRatio, type Ratio, type Samples, verdictOf } from "../statistics/paired-ratio.ts";
import { rank } from "../statistics/ranking.ts";
import { gainText } from "./gain-text.ts";
import {
  MEASURES,
  type Measure,
  PREFERENCES,
  type Preference,
  REPLAY_MEASURES,
  weightsOf,
} from "./measures.ts";

/** Which engine to take for one size of cluster; it follows from a report alone. */
export interface Advice {
  readonly members: number;
  /** The report, with `baseline` as its reference. */
  readonly comparison: Comparison;
  readonly prefer: Preference | undefined;
  /** The table, with ratios to `baseline`. Rows that nothing measured are left out. */
  readonly lines: readonly (FigureLine & { readonly detail: string })[];
  /** Wins a tie: the report's reference, or if that failed, the first engine that did not. */
  readonly baseline: ReportedTarget | undefined;
  /** Undefined without a comparison: if an engine lacks a row of the score, or fewer than two had no errors. */
  readonly choice: ReportedTarget | undefined;
  /** The engines without errors that have not completed a round, as after an interruption. */
  readonly unfinished: readonly ReportedTarget[];
  /** With `--exceeds-memory`, the engines without errors whose cold reads were not measured. */
  readonly withoutColdReads: readonly ReportedTarget[];
  /** The score of each other error-free engine, relative to `baseline`; above 1 is better. */
  readonly scores: ReadonlyMap<string, Ratio>;
  /** The rows of the score, with ratios to `choice`. */
  readonly againstChoice: readonly FigureLine[];
  /** What the choice gains and loses against etcd, as a sentence; undefined without both. */
  readonly gain: string | undefined;
}

const MORE_IS_BETTER = { isLessBetter: false };

/** The advice for each size of cluster in a report of `advise`. */
export function adviceOf(report: Comparison): Advice[] {
  const prefer = PREFERENCES.find((name) => name === report.options.prefer);
  const sizes = String(report.options.members).split(" and ").map(Number);
  return sizes.map((members) => advise(report, { members, prefer }));
}

function advise(report: Comparison, asked: Pick<Advice, "members" | "prefer">): Advice {
  const planned = plannedOf(report, asked.members);
  const exceedsMemory = report.options.exceedsMemory === "yes";
  const scored = planned.filter(
    ({ needsDisk, weight }) => weight > 0 && (exceedsMemory || !needsDisk),
  );
  const measures = scored.filter((one) => samplesOf(allRunsOf(report, one.workload), one).size > 0);
  const clean = report.targets.filter((one) => !isEtcd(one) && !hasFaults(report, one.name));
  const lacking = (some: readonly Measure[]) =>
    clean.filter((target) =>
      some.some(({ workload }) => runsOf(report, workload, target.name).length === 0),
    );
  // The report of an earlier release lacks the rows that were added since.
  const listed = scored.filter(({ workload }) =>
    report.workloads.some(({ name }) => name === workload),
  );
  const unfinished = lacking(listed.filter(({ needsDisk }) => !needsDisk));
  const withoutColdReads = lacking(listed.filter(({ needsDisk }) => needsDisk));
  const weights = weightsOf(measures, asked.prefer);
  const candidates = (unfinished.length + withoutColdReads.length === 0 ? clean : [])
    .map((target) => ({ target, merits: meritsOf(report, target.name, measures, weights) }))
    .filter(({ merits }) => merits.size > 0);
  const first = candidates.find(({ target }) => target.isReference) ?? candidates[0];
  const scores = new Map<string, Ratio>();
  const ahead = new Map<string, Samples>();
  for (const { target, merits } of candidates) {
    const score = target === first!.target ? undefined : pairedRatio(merits, first!.merits);
    if (score !== undefined) scores.set(target.name, score);
    if (verdictOf(score, MORE_IS_BETTER) === "better") ahead.set(target.name, merits);
  }
  // If engines tie, the first is taken, so that noise does not decide.
  const name = rank(ahead, MORE_IS_BETTER).level[0];
  const best = report.targets.find((target) => target.name === name) ?? first?.target;
  const choice = scores.size === 0 ? undefined : best;
  const comparison = withReference(report, first?.target);
  return {
    ...asked,
    comparison,
    baseline: first?.target,
    choice,
    unfinished,
    withoutColdReads,
    scores,
    lines: planned
      .map((measure) => ({
        ...figureLine(comparison, measure),
        detail:
          exceedsMemory || !measure.needsDisk ? detailOf(report, measure) : "not in the score",
      }))
      .filter(hasValues),
    againstChoice: measures.map((measure) => figureLine(withReference(report, choice), measure)),
    gain: best && gainOf(report, best.name, planned),
  };
}

function plannedOf({ options }: Comparison, members: number): Measure[] {
  return (options.history === undefined ? MEASURES : REPLAY_MEASURES).map((measure) => ({
    ...measure,
    workload: rowName(measure.workload, members),
  }));
}

function gainOf(report: Comparison, engine: string, rows: readonly Measure[]): string | undefined {
  const etcd = report.targets.find((one) => isEtcd(one) && !hasFaults(report, one.name))?.name;
  // The sentence names only the gains that count most.
  const others = rows.filter(
    (row) => !isSteady(row) && !row.needsDisk && (row.weight > 1 || row.serves === "memory"),
  );
  const stakes = { atLoad: rows.filter(isSteady), others, all: rows };
  return etcd && gainText(report, { engine, etcd }, stakes);
}

function isSteady({ workload }: Pick<Measure, "workload">): boolean {
  return workload.includes("-steady");
}

function allRunsOf({ runs }: Comparison, name: string) {
  return runs.filter(({ workload }) => workload === name);
}

function withReference(report: Comparison, reference: ReportedTarget | undefined): Comparison {
  if (reference === undefined) return report;
  const targets = report.targets.map((one) => ({ ...one, isReference: one === reference }));
  return { ...report, targets };
}

/** What a row measures, with the steady rate or the highest cache hit ratio that was seen. */
function detailOf(report: Comparison, { workload, detail, weight }: Measure): string {
  const rate = `at ${formatNumber(Number(report.options.steadyRate))}/s`;
  if (isSteady({ workload })) return weight > 0 ? rate : `${rate}, no score`;
  const ratios = hitRatios(report, workload);
  if (ratios.length === 0) return detail;
  return `${detail}, ${formatPercent(Math.max(...ratios))} cached`;
}
