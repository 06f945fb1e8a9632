import { isEtcd, type ReportedTarget } from "../compare/run-record.ts";
import { hasFaults, roundsRun } from "../report/conditions.ts";
import type { FigureLine } from "../report/figure-cells.ts";
import {
  formatFinding,
  formatList,
  NO_CLEAR_DIFFERENCE,
  saysNothing,
  shortName,
  TOO_FEW_ROUNDS,
} from "../report/format.ts";
import type { Paragraph } from "../report/paragraphs.ts";
import type { Verdict } from "../statistics/paired-ratio.ts";
import type { Advice } from "./advice.ts";

/** The advice in words, for every form of the report. */
export function adviceText(advice: Advice): Paragraph[] {
  const { choice, comparison } = advice;
  const failed = comparison.targets.filter(({ name }) => hasFaults(comparison, name));
  const errors: Paragraph[] =
    failed.length === 0
      ? []
      : [
          [
            "Errors:",
            `${namesOf(failed)} had errors, and can't be ${failed.every(isEtcd) ? "compared" : "advised"}.`,
          ],
        ];
  const gain: Paragraph[] = advice.gain === undefined ? [] : [["Gain:", advice.gain]];
  if (choice === undefined) {
    return [["Take:", `no advice: ${whyNone(advice)}.`], ...gain, ...errors];
  }
  const isQuick = comparison.options.accuracy === "indicative";
  const caveat = isQuick ? " (indicative: --quick makes short runs)" : "";
  return [
    ["Take:", `${shortName(choice.name)}${caveat}`],
    ["Why:", why(advice)],
    ["Costs:", costs(advice)],
    ...gain,
    ...errors,
    ["Flag:", `--backend ${quoted(choice.backend ?? shortName(choice.name))}`],
  ];
}

/** What was measured, in one sentence. */
export function adviceHeading({ comparison, members }: Advice): string {
  const size = members === 1 ? "one member" : `${members} members`;
  const [asked, begun] = [Number(comparison.options.rounds), roundsRun(comparison)];
  const rounds =
    asked === 1 ? "one round" : `${begun < asked ? `${begun} of ` : ""}${asked} rounds`;
  return `${comparison.options.data}; ${size}, ${rounds}.`;
}

function whyNone({ unfinished, withoutColdReads, baseline }: Advice): string {
  if (unfinished.length > 0) return `${namesOf(unfinished)} did not complete a round`;
  if (withoutColdReads.length > 0) {
    return `--exceeds-memory needs cold reads, which were not measured on ${namesOf(withoutColdReads)}`;
  }
  if (baseline === undefined) return "no engine completed a clean round";
  return `${shortName(baseline.name)} was not compared with another engine`;
}

function namesOf(targets: readonly ReportedTarget[]): string {
  return formatList(targets.map(({ name }) => shortName(name)));
}

function why(advice: Advice): string {
  const { choice, baseline, scores, prefer } = advice;
  const score = prefer === undefined ? "weighted score" : `score weighted for ${prefer}`;
  const base = shortName(baseline!.name);
  if (choice !== baseline) {
    const gains = rowsWhere(advice, baseline!.name, "worse");
    const where = gains === "" ? "" : ` It clearly beats ${base} in ${gains}.`;
    return `Its ${score} against ${base} is ${formatFinding(scores.get(choice!.name)!)}.${where}`;
  }
  if ([...scores.values()].every(({ interval }) => interval === undefined)) {
    return `One round can't tell a difference from noise, and a tie goes to ${base}.`;
  }
  const level = [...scores].filter(([, { interval }]) => (interval?.high ?? 1) >= 1);
  if (level.length === 0) return `Its ${score} is clearly the best of the engines.`;
  const { undecided, unclear } = Object.groupBy(level, ([, ratio]) =>
    saysNothing(ratio) ? "undecided" : "unclear",
  );
  const names = (some: typeof level) => formatList(some.map(([name]) => shortName(name)));
  const findings = [
    unclear && `shows ${NO_CLEAR_DIFFERENCE} to ${names(unclear)}`,
    undecided && `has ${TOO_FEW_ROUNDS} for a comparison with ${names(undecided)}`,
  ].filter(Boolean);
  const rest = level.length < scores.size ? " The others are clearly behind." : "";
  return `The ${score} ${findings.join(" and ")}, and a tie goes to ${base}.${rest}`;
}

/** The rows in which `target` is clearly better or worse than the choice, with both figures. */
function rowsWhere({ againstChoice }: Advice, target: string, verdict: Verdict): string {
  return formatList(
    againstChoice.flatMap((line) => {
      const cell = line.cells.find((one) => one.target === target && one.verdict === verdict);
      return cell === undefined ? [] : [`${line.label} (${ownText(line)} against ${cell.text})`];
    }),
  );
}

/** Each row in which another engine clearly beats the choice, with the best such engine. */
function costs({ againstChoice, comparison }: Advice): string {
  const lost = againstChoice.flatMap((line) => {
    const [best] = line.cells
      .filter(({ target, verdict }) => verdict === "better" && !hasFaults(comparison, target))
      .filter(({ target }) => !isEtcd({ name: target }))
      .toSorted((a, b) => (a.ratio!.value - b.ratio!.value) * (line.isLessBetter ? 1 : -1));
    if (best === undefined) return [];
    return [`${line.label} ${ownText(line)}, where ${shortName(best.target)} has ${best.text}`];
  });
  return lost.length === 0
    ? "No other engine is clearly better in any row."
    : `${lost.join("; ")}.`;
}

function ownText({ cells }: FigureLine): string {
  return cells.find(({ isReference }) => isReference)!.text;
}

/** For a POSIX shell, which would expand a question mark. */
function quoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
