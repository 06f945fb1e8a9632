import type { Comparison } from "../compare/run-record.ts";
import type { Ratio } from "../statistics/paired-ratio.ts";
import { type FigureLine, notMeasuredNote } from "./figure-cells.ts";
import { formatBrief, shortName, UNCLEAR_LEGEND } from "./format.ts";
import { tableLines, wrap } from "./terminal.ts";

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

/** A table for a terminal, with its legend: a row for each figure, a column for each target. */
export function figureScreen(
  comparison: Comparison,
  lines: readonly DetailedLine[],
  { width, scores = new Map() }: ScreenOptions = {},
): string {
  const reference = comparison.targets.find(({ isReference }) => isReference);
  const base = shortName(reference?.name ?? "the first server");
  const hasIntervals = lines.some(({ cells }) => cells.some(({ ratio }) => ratio?.interval));
  const legend = hasIntervals
    ? `Under each figure: the 95 % interval of its ratio to ${base}; ` +
      `${UNCLEAR_LEGEND}; * best of the row.`
    : `Under each figure: its ratio to ${base}, which may be noise.`;
  const table = tableLines(rowsOf(comparison, lines, scores), width);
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
  // Each setting and flag gets a line, which keeps the columns narrow.
  const heads = names.map((name) => shortName(name).split(/[?&]| (?=--)/));
  const height = Math.max(...heads.map((head) => head.length));
  return [
    ...Array.from({ length: height }, (_, i) => ["", ...heads.map((head) => head[i] ?? "")]),
    ...lines.flatMap((line) => [
      [line.label, ...line.cells.map(({ target, text }) => starred(line, target) + text)],
      [`  ${line.detail}`, ...line.cells.map(({ ratio }) => formatBrief(ratio))],
    ]),
    scores.size === 0 ? [] : ["score", ...names.map((name) => formatBrief(scores.get(name)))],
  ].filter((cells) => cells.some((cell) => cell.trim() !== ""));
}

function starred({ ranking }: FigureLine, target: string): string {
  return ranking.winners.includes(target) ? "* " : "";
}
