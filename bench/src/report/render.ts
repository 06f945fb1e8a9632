import type { Comparison } from "../compare/run-record.js";
import { faultsOf, provenance, warningsOf } from "./conditions.js";
import { joinReports } from "./join-reports.js";
import { kindOf } from "./kinds.js";
import { faultText } from "./markdown.js";
import { htmlPage } from "./page/html-page.js";
import { wrap } from "./terminal.js";

/**
 * A report for a terminal: its table, what follows from it, then everything that went wrong.
 * @param width characters of a line, where that is known
 */
export function renderText(report: Comparison, width: number | undefined): string {
  const warnings = warningsOf(report).map((text) => wrap(text, { width }));
  return [...kindOf(report).screen(report, width), ...warnings, ...faultsOf(report)]
    .filter((text) => text !== "")
    .join("\n");
}

/** Reports for a page of the manual. Those of the same measurement become one table. */
export function renderMarkdown(reports: readonly Comparison[]): string {
  return joinReports(reports)
    .flatMap((report) => [...kindOf(report).markdown(report), ...faultText(report)])
    .join("\n\n");
}

/** A report with all its figures as Markdown. */
export function renderFullMarkdown(report: Comparison): string {
  const kind = kindOf(report);
  const tables = kind.fullTable
    ? [provenance(report), kind.fullTable(report)]
    : kind.markdown(report);
  return `${[...tables, ...faultText(report)].join("\n\n")}\n`;
}

/** A report as one page that needs no other file. */
export function renderHtml(report: Comparison): string {
  return htmlPage(report, kindOf(report));
}
