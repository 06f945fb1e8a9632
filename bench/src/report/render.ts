import type { Comparison } from "../compare/run-record.ts";
import type { Ratio } from "../statistics/paired-ratio.ts";
import { baselineTable } from "./baseline.ts";
import { faultsOf, provenance, warningsOf } from "./conditions.ts";
import { countersOnScreen } from "./counters.ts";
import { escapeHtml, formatBrief, formatRatio } from "./format.ts";
import { plainTable } from "./html/figure-table.ts";
import { conditions, faults, introduction } from "./html/introduction.ts";
import type { Part } from "./html/parts.ts";
import { STYLE } from "./html/style.ts";
import { anchorOf } from "./html/words.ts";
import { joinReports } from "./join-reports.ts";
import { kindOf } from "./kinds.ts";
import { limitsOnScreen } from "./limits.ts";
import { faultText, markdownRows } from "./markdown.ts";
import { rankingAsHtml, rankingOf, rankingOnScreen } from "./ranking.ts";
import { tableLines, wrap } from "./terminal.ts";

/**
 * A report for a terminal: the conclusion with its warnings, the tables, what explains them, and
 * then everything that went wrong.
 * @param width characters of a line, where that is known
 */
export function renderText(report: Comparison, width: number | undefined): string {
  const warnings = warningsOf(report).map((text) => wrap(text, { width }));
  const changes = report.baseline && baselineTable(report.baseline, screenRatio);
  const since = changes
    ? [`\n${wrap(changes.text, { width })}`, ...tableLines(changes.rows, width)]
    : [];
  const { criteria, screen } = kindOf(report);
  const ranking = criteria && rankingOf(report, criteria(report));
  const tables = [...screen(report, width), ...since];
  const results =
    ranking === undefined
      ? [...tables, ...warnings]
      : [rankingOnScreen(ranking, width), ...warnings.map((text) => `${text}\n`), ...tables];
  const reasons = [...limitsOnScreen(report, width), ...countersOnScreen(report, width)];
  return [...results, ...reasons, ...faultsOf(report)].filter((text) => text !== "").join("\n");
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

/** A report as one HTML document that needs no other file: its style and plots are inline. */
export function renderHtml(report: Comparison): string {
  const { title, html, method, criteria } = kindOf(report);
  const ranking = criteria && rankingOf(report, criteria(report));
  const parts = [...sinceBaseline(report), ...html(report), conditions(report)];
  const links = parts.map(
    ({ heading }) => `<a href="#${anchorOf(heading)}">${escapeHtml(heading)}</a>`,
  );
  const bodies = parts.map(
    ({ heading, content }) => `<h2 id="${anchorOf(heading)}">${escapeHtml(heading)}</h2>${content}`,
  );
  return [
    `<!doctype html><html lang="en"><head><meta charset="utf-8">`,
    `<meta name="viewport" content="width=device-width, initial-scale=1">`,
    `<title>${title}</title><style>${STYLE}</style></head><body>`,
    `<header><h1>${title}</h1>${ranking ? rankingAsHtml(report, ranking) : ""}`,
    `${introduction(report, method)}</header>`,
    faults(report),
    `<nav>${links.join("")}</nav><main>`,
    ...bodies,
    `</main></body></html>\n`,
  ].join("");
}

function sinceBaseline({ baseline }: Comparison): Part[] {
  if (baseline === undefined) return [];
  const { text, rows } = baselineTable(baseline);
  const content = `<p class="dim">${escapeHtml(text)}</p>${plainTable(rows)}`;
  return [{ heading: "Since the baseline", content }];
}
