import type { Comparison } from "../compare/run-record.ts";
import { roundsRun } from "../report/conditions.ts";
import { type Figure, figureLine } from "../report/figure-cells.ts";
import { formatList, formatNumber, shortName, TOO_FEW_ROUNDS } from "../report/format.ts";
import type { Verdict } from "../statistics/paired-ratio.ts";

/** With fewer, the intervals are so wide that "nothing" would be said of a large gain. */
const ROUNDS_MIN = 3;

export interface Stakes {
  /** Measured at the report's steady rate. */
  readonly atLoad: readonly Figure[];
  readonly others: readonly Figure[];
  /** Every row of the report, so that the sentence leaves out no loss. */
  readonly all: readonly Figure[];
}

/** Says what clearly changes with `engine` in place of `etcd`. */
export function gainText(
  report: Comparison,
  { engine, etcd }: { readonly engine: string; readonly etcd: string },
  { atLoad, others, all }: Stakes,
): string {
  const change = `${shortName(engine)} in place of ${etcd}`;
  const rounds = roundsRun(report);
  if (rounds < ROUNDS_MIN) {
    return `It takes ${ROUNDS_MIN} rounds to tell what you would gain or lose with ${change}.`;
  }
  const targets = report.targets.map((one) => ({ ...one, isReference: one.name === etcd }));
  const where = (verdict: Verdict, figures: readonly Figure[]): string =>
    formatList(
      figures.flatMap((figure) => {
        const { cells } = figureLine({ ...report, targets }, figure);
        const [own, etcds] = [engine, etcd].map((name) => cells.find((c) => c.target === name)!);
        if (own!.verdict !== verdict) return [];
        return [`${figure.label} (${own!.text} against ${etcds!.text})`];
      }),
    );
  const inAny = (list: string): string => (list === "" ? "nothing" : `in ${list}`);
  const load = `taken as ${formatNumber(Number(report.options.steadyRate))} writes a second`;
  const further = where("better", others);
  const undecided = where("undecided", all);
  return (
    `As far as ${rounds} rounds can tell, with ${change} you would gain ` +
    `${inAny(where("better", atLoad))} at your load (${load}; --rate sets it), ` +
    `${further && `gain in ${further}, `}and lose ` +
    `${inAny(where("worse", all))}.` +
    (undecided && ` There are ${TOO_FEW_ROUNDS} to tell about ${undecided}.`)
  );
}
