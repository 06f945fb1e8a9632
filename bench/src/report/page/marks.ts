import type { FigureCell, FigureLine } from "../figure-cells.js";
import { escapeHtml, formatFinding, shortName } from "../format.js";

export const MARKS_NOTE =
  "Green marks the best engine of a row, or several that tie and clearly beat the rest; a row " +
  "without green has no winner. Red is clearly worse than the reference. After one round a frame " +
  "marks the engine that was ahead, which may be chance.";

/** A cell of a table of figures, with its ratio and its marks. @param more HTML below them */
export function markedCell({ ranking }: FigureLine, cell: FigureCell, more = ""): string {
  const { target, text, ratio, verdict } = cell;
  const isWinner = ranking.winners.includes(target);
  const isAhead = !ranking.isTested && ranking.top === target;
  const look = [isWinner && "best", isAhead && "ahead", verdict === "worse" && "bad"];
  const notes = [
    ratio && formatFinding(ratio),
    isWinner && (ranking.level.length === 1 ? "best engine" : "among the best engines"),
    isAhead && "ahead in one round",
  ];
  const small = notes.flatMap((note) => (note ? [`<small>${note}</small>`] : [])).join("");
  return `<td class="${look.filter(Boolean).join(" ")}">${escapeHtml(text)}${small}${more}</td>`;
}

/** The head of a target's column. It may break at each setting, so that many columns fit. */
export function columnHead({ name }: { readonly name: string }): string {
  const parts = shortName(name).split(/(?=[?&])/);
  return `<th scope="col">${parts.map(escapeHtml).join("<wbr>")}</th>`;
}
