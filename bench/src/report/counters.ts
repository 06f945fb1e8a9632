import type { Comparison } from "../compare/run-record.ts";
import { escapeHtml, formatBytes, formatNumber, shortName } from "./format.ts";
import { plainTable } from "./html/figure-table.ts";
import type { Part } from "./html/parts.ts";
import { type Summary, summariesOf } from "./summary.ts";
import { wrap } from "./terminal.ts";

const HEADING = "The engines' own counters";
const NOTE =
  "in the run with the median rate, with its warm-up; those that did not change are left out";

/** For a terminal: under each workload a few lines for each engine. Empty without counters. */
export function countersOnScreen(report: Comparison, width: number | undefined): string[] {
  const lines = report.workloads.flatMap(({ name }) => {
    const own = summariesOf(report, name).flatMap((summary) => {
      const changes = changedNames(summary).map((one) => `${labelOf(one)} ${cellOf(summary, one)}`);
      const text = `${shortName(summary.target)}: ${changes.join("; ")}`;
      return changes.length === 0 ? [] : [wrap(text, { lead: "    ", width }).slice(2)];
    });
    return own.length === 0 ? [] : [name, ...own];
  });
  return lines.length === 0 ? [] : [`\n${wrap(`${HEADING} ${NOTE}:`, { width })}`, ...lines];
}

/** For the page: a table of one workload that can be opened; "" without counters. */
export function counterDetails(summaries: readonly Summary[], title = HEADING): string {
  const names = [...new Set(summaries.flatMap(changedNames))];
  if (names.length === 0) return "";
  const engines = summaries.filter(({ typical }) => typical.counters !== undefined);
  const rows = names.map((name) => [labelOf(name), ...engines.map((one) => cellOf(one, name))]);
  const table = plainTable([
    ["counter", ...engines.map(({ target }) => shortName(target))],
    ...rows,
  ]);
  return `<details><summary>${escapeHtml(title)}</summary>${table}</details>`;
}

/** The tables of all workloads, for a page that has no section for each. */
export function counterParts(report: Comparison): Part[] {
  const tables = report.workloads
    .map(({ name, title }) => counterDetails(summariesOf(report, name), title))
    .join("");
  const content = `<p class="dim">They are shown ${NOTE}.</p>${tables}`;
  return tables === "" ? [] : [{ heading: HEADING, content }];
}

function changedNames({ typical: { counters = {} } }: Summary): string[] {
  return Object.keys(counters).filter((name) => counters[name]![0] !== counters[name]![1]);
}

/** "compaction read" of "compaction_read_bytes_total". */
function labelOf(name: string): string {
  return name.replace(/(_bytes|_seconds)?(_total)?$/, "").replaceAll("_", " ");
}

/** "+12" of a sum, and "3 -> 5" of a figure of the present. */
function cellOf({ typical }: Summary, name: string): string {
  const [before, after] = typical.counters?.[name] ?? [];
  if (before === undefined || after === undefined) return "-";
  const unit = /_seconds(_total)?$/.test(name) ? " s" : "";
  const format = /_bytes(_total)?$/.test(name)
    ? formatBytes
    : (value: number) => formatNumber(value) + unit;
  if (name.endsWith("_total")) return `+${format(after - before)}`;
  return format(before) === format(after) ? format(after) : `${format(before)} -> ${format(after)}`;
}
