import type { Comparison } from "../../compare/run-record.js";
import { provenance, ratioNote } from "../conditions.js";
import { figureLine, hasValues } from "../figure-cells.js";
import { type DetailedLine, figureScreen, withDetails } from "../figure-screen.js";
import { escapeHtml, formatWhole } from "../format.js";
import type { Kind } from "../kind.js";
import { markdownTable } from "../markdown.js";
import { figureTable } from "../page/figure-table.js";
import * as q from "../quantities.js";
import { wrap } from "../terminal.js";

/** The report of `engines`. */
export const ENGINES: Kind = {
  title: "Kvorum: the engines alone",
  method: {
    setup:
      "No server ran: behind a member's cache and write buffer, engines differ less than here.",
    order: "one engine ran after the other",
    hasWhiskers: false,
  },
  screen: (report, width) => [
    `${wrap(heading(report), { width })}\n\n${figureScreen(report, linesOf(report), { width })}`,
  ],
  markdown: (report) => [
    `**${heading(report)}** ${ratioNote(report)} ${provenance(report, { isShared: false })}`,
    markdownTable(report, withDetails(linesOf(report))),
  ],
  page(report) {
    const table = figureTable(report, withDetails(linesOf(report)));
    return [{ heading: "Results", content: `<p>${escapeHtml(heading(report))}</p>${table}` }];
  },
};

const ROWS: readonly (readonly [step: string, label: string, detail: string, q.Quantity])[] = [
  ["commit-one", "commits of one", "commits/s", q.BARE_RATE],
  ["commit-many", "commits of many", "records/s", q.BARE_RATE],
  ["get", "random reads", "gets/s", q.BARE_RATE],
  ["get-beside-commits", "reads beside commits", "gets/s", q.BARE_RATE],
  ["scan", "scans", "records/s", q.BARE_RATE],
  ["delete", "deletion", "records/s", q.BARE_RATE],
  ["defragment", "defragmentation", "after deletion", q.TIME],
  ["reopen", "reopening", "with a full scan", q.TIME],
  ["reopen", "disk", "filled", q.STORE],
  ["defragment", "disk", "defragmented", q.STORE],
  ["reopen", "bytes written", "per byte committed", q.WRITTEN],
];

/** Without the rows that no engine has a figure for. */
function linesOf(report: Comparison): DetailedLine[] {
  return ROWS.map(([workload, label, detail, quantity]) => ({
    ...figureLine(report, { workload, label, ...quantity }),
    detail,
  })).filter(hasValues);
}

/** What was measured, in one sentence. */
function heading({ options }: Comparison): string {
  const { keys, valueBytes, incompressibleShare, rounds } = options;
  const records = `${formatWhole(keys)} records of ${valueBytes} bytes`;
  const repeated = rounds === 1 ? "one round" : `${rounds} rounds`;
  return `The engines alone: ${records}, entropy ${incompressibleShare}; ${repeated}.`;
}
