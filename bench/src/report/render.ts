import type { Comparison } from "../compare/run-record.js";
import type { Ratio } from "../statistics/paired-ratio.js";
import { baselineTable } from "./baseline.js";
import { faultsOf, provenance, warningsOf } from "./conditions.js";
import { formatBrief, formatRatio } from "./format.js";
import { htmlReport } from "./html/html-report.js";
import { joinReports } from "./join-reports.js";
import { kindOf } from "./kinds.js";
import { faultText, markdownRows } from "./markdown.js";
import { tableLines, wrap } from "./terminal.js";

/**
 * A report for a terminal: its table, what follows from it, then everything that went wrong.
 * @param width characters of a line, where that is known
 */
export function renderText(report: Comparison, width: number | undefined): string {
  const warnings = warningsOf(report).map((text) => wrap(text, { width }));
  const changes = report.baseline && baselineTable(report.baseline, screenRatio);
  const since = changes
    ? [`\n${wrap(changes.text, { width })}`, ...tableLines(changes.rows, width)]
    : [];
  return [...kindOf(report).screen(report, width), ...since, ...warnings, ...faultsOf(report)]
    .filter((text) => text !== "")
    .join("\n");
}

function screenRatio(ratio: Ratio): string {
  return formatRatio(ratio.value) + (ratio.interval ? ` (${formatBrief(ratio)})` : "");
}

/** Reports for a page of the manual. Those of the same measurement become one table. */
export function renderMarkdown(reports: readonly Comparison[]): string {
  return joinReports(reports)
    .flatMap((report, at, all) => [
      ...kindOf(report).markdown(report, all[at - 1]),
      ...faultText(report),
    ])
    .join("\n\n");
}

/** A report with all its figures as Markdown. */
export function renderFullMarkdown(report: Comparison): string {
  const kind = kindOf(report);
  const tables = kind.fullTable
    ? [provenance(report), kind.fullTable(report)]
    : kind.markdown(report);
  const changes = report.baseline && baselineTable(report.baseline);
  const since = changes ? [changes.text, markdownRows(changes.rows)] : [];
  return `${[...tables, ...since, ...faultText(report)].join("\n\n")}\n`;
}

/** A report as one HTML document that needs no other file. */
export function renderHtml(report: Comparison): string {
  return htmlReport(report, kindOf(report));
}
