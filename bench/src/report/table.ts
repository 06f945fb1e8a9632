import type { Comparison } from "../compare/run-record.js";
import {
  formatBrief,
  formatInterval,
  formatNumber,
  formatPercent,
  formatRate,
  formatRatio,
  shortName,
  UNCLEAR_LEGEND,
} from "./format.js";
import { CPU, DISK, GENERATOR_CPU, P50, P99, RATE, RSS, WRITTEN } from "./quantities.js";
import { type Column, failuresOf, shown, summarize } from "./summary.js";
import { aligned, bordered } from "./terminal.js";

/** Right-aligned columns behind the two names. */
const COLUMNS: readonly Column[] = [
  ["rate", (s) => formatRate(s.ratePerSecond, s.unit)],
  ["spread", (s) => formatPercent(s.spread)],
  ["to ref.", (s) => formatRatio(s.ratio?.value)],
  ["p50", shown(P50)],
  ["p99", shown(P99)],
  ["CPU us each", shown({ ...CPU, format: formatNumber })],
  ["client CPU s", shown(GENERATOR_CPU)],
  ["RSS", shown(RSS)],
  ["disk", shown(DISK)],
  ["write x", shown(WRITTEN)],
  ["errors", (s) => String(s.errors)],
  // Last, so that the columns before them keep their positions for scripts.
  ["interval", (s) => formatInterval(s.ratio)],
  ["cache hits", (s) => formatPercent(s.figures.cacheHitRatio)],
];

/** Columns that a narrow terminal drops, in this order; the report's other formats have them. */
const DISPENSABLE = ["client CPU s", "write x", "disk", "spread", "p50", "RSS", "CPU us each"];

/**
 * The comparison for a terminal: a row a workload and target, medians over the rounds.
 * @param width characters of a line; columns that don't fit are left out
 */
export function renderTable(comparison: Comparison, width = Number.POSITIVE_INFINITY): string {
  for (let dropped = 0; dropped <= DISPENSABLE.length; dropped++) {
    const without = DISPENSABLE.slice(0, dropped);
    const columns = COLUMNS.filter(([head]) => !without.includes(head));
    const table = bordered(rowsOf(comparison, columns, String), 2);
    if (table.indexOf("\n") <= width) return table;
  }
  const rows = rowsOf(comparison, NARROW_COLUMNS, shortName);
  const hasUnclear = rows.some(([, , , finding]) => finding?.startsWith("~"));
  return [...aligned(rows, 2), ...(hasUnclear ? [UNCLEAR_LEGEND] : [])].join("\n");
}

/** Only what can't be left out: without borders it fits 80 columns. */
const NARROW_COLUMNS: readonly Column[] = [
  [
    "rate",
    (s) =>
      s.unit === "bytes" ? formatRate(s.ratePerSecond, s.unit) : RATE.format(s.ratePerSecond),
  ],
  ["to ref.", (s) => formatBrief(s.ratio) || "-"],
  ["cached", (s) => formatPercent(s.figures.cacheHitRatio)],
  ["errors", (s) => String(s.errors)],
];

function rowsOf(report: Comparison, columns: readonly Column[], nameOf: typeof shortName) {
  const rows = report.workloads.flatMap(({ name: workload }) =>
    report.targets.map(({ name }) => {
      const summary = summarize(report, workload, name);
      const none = failuresOf(report, workload, name) > 0 ? "failed" : "-";
      const cells = columns.map(([, cell], i) => (summary ? cell(summary) : i === 0 ? none : ""));
      return [workload, nameOf(name), ...cells];
    }),
  );
  return [["workload", "server", ...columns.map(([head]) => head)], ...rows];
}
