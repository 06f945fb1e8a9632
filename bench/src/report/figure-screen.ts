import type { Comparison } from "../compare/run-record.js";
import type { Ratio } from "../statistics/paired-ratio.js";
import { type FigureLine, notMeasuredNote } from "./figure-cells.js";
import { formatBrief, shortName, UNCLEAR_LEGEND } from "./format.js";
import { aligned, wrap } from "./terminal.js";

/** A row of figures, with a few words on what exactly was measured. */
export type DetailedLine = FigureLine & { readonly detail: string };

/** The same rows for a table that has no line for the details. */
export function withDetails(lines: readonly DetailedLine[], separator = ", "): FigureLine[] {
  return lines.map((line) => ({ ...line, label: line.label + separator + line.detail }));
}

interface ScreenOptions {
  /** Characters of a line. */
  readonly width?: number | undefined;
  /** A last row of ratios, by the target's name. */
  readonly scores?: ReadonlyMap<string, Ratio>;
}

const WIDTH_DEFAULT = 100;

/** A table for a terminal, with its legend: a row for each figure, a column for each target. */
export function figureScreen(
  comparison: Comparison,
  lines: readonly DetailedLine[],
  { width = WIDTH_DEFAULT, scores = new Map() }: ScreenOptions = {},
): string {
  const reference = comparison.targets.find(({ isReference }) => isReference);
  const base = shortName(reference?.name ?? "the first engine");
  const hasIntervals = lines.some(({ cells }) => cells.some(({ ratio }) => ratio?.interval));
  const legend = hasIntervals
    ? `Under each figure: the 95 % interval of its ratio to ${base}; ` +
      `${UNCLEAR_LEGEND}; * best of the row.`
    : `Under each figure: its ratio to ${base}, which may be noise.`;
  const table = inBlocks(rowsOf(comparison, lines, scores), width);
  const notes = [comparison.targets.length > 1 ? legend : "", notMeasuredNote(lines)];
  return [...table, ...notes.filter(Boolean).map((text) => wrap(text, { width }))].join("\n");
}

/** Two lines a row: the figures, and under them their ratios. */
function rowsOf(
  { targets }: Comparison,
  lines: readonly DetailedLine[],
  scores: ReadonlyMap<string, Ratio>,
): string[][] {
  const names = targets.map(({ name }) => name);
  // Settings go on a second line, which keeps the columns narrow.
  const heads = names.map((name) => shortName(name).split("?"));
  return [
    ["", ...heads.map(([engine = ""]) => engine)],
    ["", ...heads.map(([, ...settings]) => settings.join("?"))],
    ...lines.flatMap((line) => [
      [line.label, ...line.cells.map(({ target, text }) => starred(line, target) + text)],
      [`  ${line.detail}`, ...line.cells.map(({ ratio }) => formatBrief(ratio))],
    ]),
    scores.size === 0 ? [] : ["score", ...names.map((name) => formatBrief(scores.get(name)))],
  ].filter((cells) => cells.some((cell) => cell !== ""));
}

/** Columns that don't fit go into a further table below, since wrapped lines can't be read. */
function inBlocks(rows: readonly (readonly string[])[], width: number): string[] {
  const columns = rows[0]!.length;
  for (let count = columns; ; count--) {
    const lines = aligned(rows.map((cells) => cells.slice(0, count)));
    if (count > 2 && lines.some((line) => line.length > width)) continue;
    if (count === columns) return lines;
    const rest = rows.map((cells) => [cells[0]!, ...cells.slice(count)]);
    return [...lines, "", ...inBlocks(rest, width)];
  }
}

function starred({ ranking }: FigureLine, target: string): string {
  return ranking.winners.includes(target) ? "* " : "";
}
