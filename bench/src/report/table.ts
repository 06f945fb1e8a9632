import type { Comparison } from "../compare/run-record.ts";
import { ratioNote } from "./conditions.ts";
import {
  formatBrief,
  formatInterval,
  formatNumber,
  formatPercent,
  formatRate,
  formatRatio,
  shortName,
  UNCLEAR_LEGEND,
} from "./format.ts";
import { words } from "./html/words.ts";
import { limitingRun, limitsLegend } from "./limits.ts";
import { markdownRows } from "./markdown.ts";
import * as q from "./quantities.ts";
import { type Column, failuresOf, type Summary, shown, summariesOf, summarize } from "./summary.ts";
import { tableLines } from "./terminal.ts";

/** The columns that fit a screen; HTML, Markdown and CSV have all. Errors follow the table. */
const SCREEN_COLUMNS: readonly Column[] = [
  [
    "rate",
    (s) =>
      s.unit === "bytes" ? formatRate(s.ratePerSecond, s.unit) : q.RATE.format(s.ratePerSecond),
  ],
  ["to ref.", (s) => formatRatio(s.ratio?.value)],
  ["interval", (s) => (s.ratio?.interval === undefined ? "-" : formatBrief(s.ratio))],
  ["p50", shown(q.P50)],
  ["p99", shown(q.P99)],
  ["CPU us", shown(q.number(q.CPU.of))],
  ["RSS", shown(q.RSS)],
  ["disk/put", shown(q.GROWTH)],
  ["cached", (s) => formatPercent(s.figures.cacheHitRatio)],
];

const GROWTH_LEGEND = "disk/put: the growth of the store's size in use, for each byte put";

/** The comparison for a terminal: under each workload a row for each server, with its medians. */
export function renderTable(report: Comparison, width?: number): string {
  const all = report.workloads.flatMap(({ name }) => summariesOf(report, name));
  const columns = [SCREEN_COLUMNS[0]!, ...telling(SCREEN_COLUMNS.slice(1), all)];
  const rows = report.workloads.flatMap(({ name: workload }) => [
    [workload],
    ...report.targets.map(({ name }) => {
      const summary = summarize(report, workload, name);
      const none = failuresOf(report, workload, name) > 0 ? "failed" : "-";
      const cells = columns.map(([, cell], i) => (summary ? cell(summary) : i === 0 ? none : ""));
      return [`  ${shortName(name)}`, ...cells];
    }),
  ]);
  const lines = tableLines([["", ...columns.map(([head]) => head)], ...rows], width);
  const hasUnclear = rows.flat().some((cell) => cell.startsWith("~"));
  const hasGrowth = columns.some(([head]) => head === "disk/put");
  const legends = [hasUnclear && UNCLEAR_LEGEND, hasGrowth && GROWTH_LEGEND].filter(Boolean);
  return [...lines, ...legends].join("\n");
}

/** The comparison as Markdown: a table of all figures for each workload. */
export function fullTable(report: Comparison): string {
  const tables = report.workloads.flatMap(({ name, title }) => {
    const summaries = summariesOf(report, name);
    return summaries.length === 0 ? [] : [`**${title}**`, markdownRows(allFigures(summaries))];
  });
  const all = report.workloads.flatMap(({ name }) => summariesOf(report, name));
  return [ratioNote(report), limitsLegend(all), ...tables]
    .filter((text) => text !== "")
    .join("\n\n");
}

const COLUMNS: readonly Column[] = [
  ["rate", (s) => formatRate(s.ratePerSecond, s.unit)],
  ["limited by", (s) => limitingRun(s)?.limitedBy ?? "-"],
  ["spread", (s) => formatPercent(s.spread)],
  ["to the reference", (s) => formatRatio(s.ratio?.value)],
  ["its interval", (s) => formatInterval(s.ratio)],
  ["p50", shown(q.P50)],
  ["p99", shown(q.P99)],
  ["p99.9", shown(q.P999)],
  ["server CPU s", shown(q.number((run) => run.cpuSeconds))],
  ["CPU us each", shown(q.number(q.CPU.of))],
  ["leader's CPU us each", shown(q.number(q.cpuEach((run) => run.leaderCpuSeconds).of))],
  ["resident memory", shown(q.RSS)],
  ["leader's memory", shown(q.bytes((run) => run.leaderRssBytes))],
  ["store on disk", shown(q.STORE)],
  ["disk with log", shown(q.DISK)],
  ["keys and values put", shown(q.bytes((run) => run.putBytes))],
  ["store's growth per byte put", shown(q.GROWTH)],
  ["write amplification", shown(q.WRITTEN)],
];

/** A head, and a row for each server. */
export function allFigures(summaries: readonly Summary[]): string[][] {
  const figures = [...new Set(summaries.flatMap((summary) => Object.keys(summary.figures)))];
  const columns = telling(
    [
      ...COLUMNS,
      ...figures.map((name): Column => [words(name), (s) => formatNumber(s.figures[name])]),
      ["errors", (s) => String(s.errors)],
    ],
    summaries,
  );
  const rows = summaries.map((one) => [one.target, ...columns.map(([, cell]) => cell(one))]);
  return [["server", ...columns.map(([head]) => head)], ...rows];
}

/** Without the columns that say nothing of any server. */
function telling(columns: readonly Column[], summaries: readonly Summary[]): Column[] {
  return columns.filter(([, cell]) => summaries.some((summary) => cell(summary) !== "-"));
}
