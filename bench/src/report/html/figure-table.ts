import type { Comparison } from "../../compare/run-record.ts";
import { ratioNote } from "../conditions.ts";
import { type FigureCell, type FigureLine, notMeasuredNote } from "../figure-cells.ts";
import { escapeHtml, formatFinding, shortName } from "../format.ts";

/** A row a figure, a column a server, under a note that says how to read it. */
export function figureTable(report: Comparison, lines: readonly FigureLine[], note = ""): string {
  const rows = lines.map((line) =>
    tableRow(
      escapeHtml(line.label),
      line.cells.map((cell) => markedCell(line, cell)),
    ),
  );
  return (
    `<p class="dim">${escapeHtml(ratioNote(report))} For times, memory and disk, less is ` +
    `better. ${MARKS_NOTE} ${note}${notMeasuredNote(lines)}</p>${table("figure", report.targets.map(columnHead), rows)}`
  );
}

/** A table of plain texts, whose first row is its head. */
export function plainTable(texts: readonly (readonly string[])[]): string {
  const [[corner = "", ...heads] = [], ...rest] = texts.map((cells) => cells.map(escapeHtml));
  const rows = rest.map(([name, ...cells]) =>
    tableRow(
      name!,
      cells.map((cell) => `<td>${cell}</td>`),
    ),
  );
  return table(corner, heads, rows);
}

/** All arguments are HTML, as are those of `tableRow`. */
export function table(corner: string, heads: readonly string[], rows: readonly string[]): string {
  const head = heads.map((html) => `<th scope="col">${html}</th>`).join("");
  const body = `<thead><tr><th>${corner}</th>${head}</tr></thead><tbody>${rows.join("")}</tbody>`;
  return `<div class="scroll"><table>${body}</table></div>`;
}

export function tableRow(name: string, cells: readonly string[]): string {
  return `<tr><th scope="row">${name}</th>${cells.join("")}</tr>`;
}

export const MARKS_NOTE =
  "Green marks the best server of a row, or several that tie and clearly beat the rest; a row " +
  "without green has no winner. Red is clearly worse than the reference. After one round a frame " +
  "marks the server that was ahead, which may be chance.";

/** A cell of a table of figures, with its ratio and its marks. @param more HTML below them */
export function markedCell({ ranking }: FigureLine, cell: FigureCell, more = ""): string {
  const { target, text, ratio, verdict } = cell;
  const isWinner = ranking.winners.includes(target);
  const isAhead = !ranking.isTested && ranking.top === target;
  const look = [isWinner && "best", isAhead && "ahead", verdict === "worse" && "bad"];
  const notes = [
    ratio && formatFinding(ratio),
    isWinner && (ranking.level.length === 1 ? "best" : "among the best"),
    isAhead && "ahead in one round",
  ];
  const small = notes.flatMap((note) => (note ? [`<small>${note}</small>`] : [])).join("");
  return `<td class="${look.filter(Boolean).join(" ")}">${escapeHtml(text)}${small}${more}</td>`;
}

/** The head of a target's column. It may break at each setting, so that many columns fit. */
export function columnHead({ name }: { readonly name: string }): string {
  return shortName(name)
    .split(/(?=[?&])/)
    .map(escapeHtml)
    .join("<wbr>");
}
