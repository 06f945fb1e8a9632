import type { Comparison } from "../../compare/run-record.ts";
import { ratioNote } from "../conditions.ts";
import { type Figure, figureLine } from "../figure-cells.ts";
import { figureScreen } from "../figure-screen.ts";
import { formatWhole } from "../format.ts";
import { figureTable } from "../html/figure-table.ts";
import { workloadSections } from "../html/workload-section.ts";
import type { Kind } from "../kind.ts";
import { behindText, markdownTable } from "../markdown.ts";

interface TableKind extends Omit<Kind, "screen" | "markdown" | "html"> {
  /** Those of workloads that did not run are left out. */
  figures(report: Comparison): readonly Figure[];
  /** Fewer rows, for the manual. Default: all. */
  readonly headlines?: (report: Comparison) => readonly Figure[];
  /** The paragraph above the table in the manual. */
  opening(report: Comparison): string;
  /** How to read the table in the HTML report. */
  readonly note: string;
}

/** A kind of report that is one table, with a row for each figure and a column for each server. */
export function tableKind(kind: TableKind): Kind {
  const { figures, headlines = figures, opening, note } = kind;
  const linesOf = (report: Comparison, chosen = figures) =>
    chosen(report)
      .filter(({ workload }) => report.workloads.some(({ name }) => name === workload))
      .map((figure) => figureLine(report, figure));
  return {
    ...kind,
    screen(report, width) {
      const lines = linesOf(report).map((line) => ({ ...line, detail: "" }));
      return [headingOf(report), figureScreen(report, lines, { width })];
    },
    fullTable: (report) => `${ratioNote(report)}\n\n${markdownTable(report, linesOf(report))}`,
    markdown(report) {
      const lines = linesOf(report, headlines);
      return [opening(report), markdownTable(report, lines), ...behindText(lines)];
    },
    html(report) {
      const content = figureTable(report, linesOf(report), note);
      return [{ heading: headingOf(report), content }, ...workloadSections(report)];
    },
  };
}

function headingOf({ options }: Comparison): string {
  return `${options.data ?? `${formatWhole(options.keys)} keys`}`;
}
