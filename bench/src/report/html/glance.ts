import type { Comparison, ReportedWorkload } from "../../compare/run-record.ts";
import { ratioNote } from "../conditions.ts";
import { figureLine } from "../figure-cells.ts";
import { escapeHtml, formatPercent, formatRate } from "../format.ts";
import { BARE_RATE } from "../quantities.ts";
import { failuresOf, summarize } from "../summary.ts";
import { columnHead, MARKS_NOTE, markedCell, table, tableRow } from "./figure-table.ts";
import { familiesOf, type Part } from "./parts.ts";
import { anchorOf } from "./words.ts";

/** Every workload against every target: the rate, its ratio, and the best server. */
export function glance(comparison: Comparison): Part {
  const { targets } = comparison;
  const rows = familiesOf(comparison).map(({ heading, workloads }) => {
    const title = `<th scope="row" colspan="${targets.length + 1}">${escapeHtml(heading)}</th>`;
    const lines = workloads.map((workload) => row(comparison, workload)).join("");
    return `<tr class="family">${title}</tr>${lines}`;
  });
  const legend = `<p class="dim">${escapeHtml(ratioNote(comparison))} ${MARKS_NOTE}</p>`;
  const content = legend + table("workload", targets.map(columnHead), rows);
  return { heading: "At a glance", content };
}

function row(comparison: Comparison, workload: ReportedWorkload): string {
  const line = figureLine(comparison, { workload: workload.name, label: "", ...BARE_RATE });
  const cells = line.cells.map((cell) => {
    const summary = summarize(comparison, workload.name, cell.target);
    if (summary === undefined) {
      return `<td>${failuresOf(comparison, workload.name, cell.target) > 0 ? "failed" : "-"}</td>`;
    }
    const { cacheHitRatio } = summary.figures;
    const hits =
      cacheHitRatio === undefined
        ? ""
        : `<small>${formatPercent(cacheHitRatio)} cache hits</small>`;
    const errors = summary.errors > 0 ? `<small>${summary.errors} errors</small>` : "";
    const text = formatRate(summary.ratePerSecond, summary.unit);
    return markedCell(line, { ...cell, text }, hits + errors);
  });
  const link = `<a href="#${anchorOf(workload.name)}">${escapeHtml(workload.title)}</a>`;
  return tableRow(link, cells);
}
