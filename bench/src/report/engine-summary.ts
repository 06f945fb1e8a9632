import { type Comparison, isFill } from "../compare/run-record.ts";
import type { Verdict } from "../statistics/paired-ratio.ts";
import { type FigureLine, figureLine } from "./figure-cells.ts";
import { formatFinding, formatList, NO_CLEAR_DIFFERENCE, TOO_FEW_ROUNDS } from "./format.ts";
import { BARE_RATE } from "./quantities.ts";
import { wrap } from "./terminal.ts";

/** The workloads whose ratios the summary quotes, and what it calls them. */
const HEADLINES = new Map([
  ["put", "writes"],
  ["range", "cached reads"],
  ["range-uncached", "engine reads"],
]);
/** Workloads that are named; beyond that they are only counted. */
const NAMES_MAX = 3;

/** A few lines for each server of a comparison: its main ratios, and where it wins and loses. */
export function engineSummary(comparison: Comparison, width: number | undefined): string[] {
  const { targets, workloads } = comparison;
  if (targets.length < 2) return [];
  const lines = workloads.map(({ name }) =>
    figureLine(comparison, { workload: name, label: name, ...BARE_RATE }),
  );
  const indent = Math.max(...targets.map(({ name }) => name.length)) + 2;
  return targets.flatMap(({ name }, column) => {
    const parts = [headlines(lines, column), verdicts(lines, column), wins(lines, name)];
    const text = parts.filter((part) => part !== "").join(" ");
    return text === "" ? [] : [wrap(text, { lead: name.padEnd(indent), width })];
  });
}

function headlines(lines: readonly FigureLine[], column: number): string {
  const known = lines.flatMap(({ workload, cells }) => {
    const name = HEADLINES.get(workload.replace(/@3-leader$/, ""));
    if (name === undefined) return [];
    return [{ label: HEADLINES.has(workload) ? name : `${name} of three members`, cells }];
  });
  const first = lines.filter(({ workload }) => !isFill(workload)).slice(0, NAMES_MAX);
  const quoted = (known.length > 0 ? known : first).flatMap(({ label, cells }) => {
    const { ratio } = cells[column]!;
    return ratio === undefined ? [] : [`${label}: ${formatFinding(ratio)}`];
  });
  return quoted.length === 0 ? "" : `${quoted.join("; ")}.`;
}

function verdicts(lines: readonly FigureLine[], column: number): string {
  const where = (verdict: Verdict): string[] =>
    lines.filter(({ cells }) => cells[column]!.verdict === verdict).map(({ label }) => label);
  const groups = Object.entries({
    faster: where("better"),
    slower: where("worse"),
    [NO_CLEAR_DIFFERENCE]: where("unclear"),
    [`${TOO_FEW_ROUNDS} to tell`]: where("undecided"),
  }).filter(([, workloads]) => workloads.length > 0);
  const said = groups.map(([verdict, workloads]) => `${verdict} in ${named(workloads)}`);
  return said.length === 0 ? "" : `In all: ${said.join("; ")}.`;
}

function wins(lines: readonly FigureLine[], target: string): string {
  const won = lines.filter(
    ({ ranking }) => ranking.level.join() === target && ranking.winners.length > 0,
  );
  return won.length === 0 ? "" : `Best in ${named(won.map(({ label }) => label))}.`;
}

function named(workloads: readonly string[]): string {
  return workloads.length > NAMES_MAX ? `${workloads.length} workloads` : formatList(workloads);
}
