import { type Comparison, type ReportedWorkload, STEADY } from "../../compare/run-record.js";
import {
  escapeHtml,
  formatFinding,
  formatInterval,
  formatNumber,
  formatPercent,
  formatRate,
  formatRatio,
} from "../format.js";
import * as q from "../quantities.js";
import { type Column, type Summary, shown, summarize } from "../summary.js";
import { bars } from "./bars.js";
import { plainTable } from "./figure-table.js";
import { familiesOf, type Part } from "./parts.js";
import { legend, seriesOf } from "./series.js";
import { anchorOf, words } from "./words.js";
import { CURVE_SAMPLES_MIN, workloadPlots } from "./workload-plots.js";

/** A part for each family of workloads. */
export function workloadSections(report: Comparison): Part[] {
  return familiesOf(report).map(({ heading, workloads }) => ({
    heading,
    content: workloads.map((workload) => workloadSection(report, workload)).join(""),
  }));
}

/** One workload: bars of rates, plots, and every figure in a table that can be opened. */
function workloadSection(comparison: Comparison, workload: ReportedWorkload): string {
  const summaries = comparison.targets
    .map(({ name }) => summarize(comparison, workload.name, name))
    .filter((summary) => summary !== undefined);
  const heading = `<h3>${escapeHtml(workload.title)}</h3>`;
  const open = `<section id="${anchorOf(workload.name)}">${heading}`;
  if (summaries.length === 0) {
    const hasFailed = comparison.failures.some((run) => run.workload === workload.name);
    return `${open}<p>${hasFailed ? "No run succeeded" : "Not measured"}.</p></section>`;
  }
  const rates = bars(
    summaries.map((summary) => ({
      label: summary.target,
      value: summary.ratePerSecond,
      low: summary.rateMin,
      high: summary.rateMax,
      text: barText(summary),
      ratio:
        summary.ratio === undefined || isReference(comparison, summary)
          ? ""
          : formatFinding(summary.ratio),
      series: seriesOf(comparison, summary.target),
    })),
  );
  const plots = workloadPlots(comparison, summaries, { isSteady: workload.family === STEADY });
  const names = summaries.map(({ target }) => target);
  const drawn = plots === "" ? "" : `${plots}${legend(comparison, names)}`;
  return `${open}${rates}${drawn}${details(summaries)}</section>`;
}

function isReference({ targets }: Comparison, { target }: Summary): boolean {
  return targets.some(({ name, isReference: is }) => is && name === target);
}

function barText(summary: Summary): string {
  const rate = formatRate(summary.ratePerSecond, summary.unit);
  const isSingle = summary.typical.result.latency.count < CURVE_SAMPLES_MIN;
  return isSingle ? `${shown(q.P50)(summary)}, ${rate}` : rate;
}

const COLUMNS: readonly Column[] = [
  ["rate", (s) => formatRate(s.ratePerSecond, s.unit)],
  ["spread", (s) => formatPercent(s.spread)],
  ["to the reference", (s) => formatRatio(s.ratio?.value)],
  ["its interval", (s) => formatInterval(s.ratio)],
  ["p50", shown(q.P50)],
  ["p99", shown(q.P99)],
  ["p99.9", shown(q.P999)],
  ["server CPU s", shown(q.number((run) => run.cpuSeconds))],
  ["CPU us each", shown(q.number(q.CPU.of))],
  ["leader's CPU us each", shown(q.number(q.cpuEach((run) => run.leaderCpuSeconds).of))],
  ["client CPU s", shown(q.GENERATOR_CPU)],
  ["resident memory", shown(q.RSS)],
  ["leader's memory", shown(q.bytes((run) => run.leaderRssBytes))],
  ["store on disk", shown(q.STORE)],
  ["disk with log", shown(q.DISK)],
  ["write amplification", shown(q.WRITTEN)],
];

/** Every figure; columns that say nothing for any target are left out. */
function details(summaries: readonly Summary[]): string {
  const figures = [...new Set(summaries.flatMap((summary) => Object.keys(summary.figures)))];
  const columns: Column[] = [
    ...COLUMNS,
    ...figures.map((name): Column => [words(name), (s) => formatNumber(s.figures[name])]),
    ["errors", (s) => String(s.errors)],
  ];
  const telling = columns.filter(([, cell]) => summaries.some((summary) => cell(summary) !== "-"));
  const rows = summaries.map((one) => [one.target, ...telling.map(([, cell]) => cell(one))]);
  const table = plainTable([["server", ...telling.map(([head]) => head)], ...rows]);
  return `<details><summary>All figures</summary>${table}</details>`;
}
