import type { Comparison } from "../compare/run-record.ts";
import { faultsOf, roundsRun, warningsOf } from "./conditions.ts";
import { type FigureLine, notMeasuredNote, withRatio } from "./figure-cells.ts";
import { shortName } from "./format.ts";

/** A row a figure and a column a server, with the ratios in brackets. */
export function markdownTable(
  { targets }: Comparison,
  lines: readonly FigureLine[],
  corner = "figure",
): string {
  const note = notMeasuredNote(lines);
  const head = [corner, ...targets.map(({ name }) => shortName(name))];
  const rows = lines.map(({ label, cells }) => [label, ...cells.map(withRatio)]);
  return markdownRows([head, ...rows]) + (note === "" ? "" : `\n\n${note}`);
}

/** A table whose first row is its head. */
export function markdownRows(rows: readonly (readonly string[])[]): string {
  const [head, ...body] = rows.map(
    (cells) => `| ${cells.map((cell) => cell.replace(/[|<\\]/g, "\\$&")).join(" | ")} |`,
  );
  return [head, `|${"---|".repeat(rows[0]!.length)}`, ...body].join("\n");
}

/** "Medians of 5 interleaved rounds". */
export function roundsText(report: Comparison): string {
  const count = roundsRun(report);
  const runs = Number(report.options.runs ?? 1);
  if (count === 1) return "One round";
  return `Medians of ${count} interleaved rounds${runs === 1 ? "" : ` in ${runs} runs`}`;
}

/** Sentences that say where the reference is clearly ahead of every engine, and where of some. */
export function behindText(lines: readonly FigureLine[]): string[] {
  const reference = lines[0]?.cells.find(({ isReference }) => isReference)?.target;
  const all: string[] = [];
  const some: string[] = [];
  for (const { label, cells } of lines) {
    const held = cells.filter(({ ratio }) => ratio !== undefined);
    const behind = held.filter(({ verdict }) => verdict === "worse");
    if (behind.length === 0) continue;
    if (behind.length === held.length) all.push(label);
    else some.push(`${label} (${behind.map(({ target }) => shortName(target)).join(", ")})`);
  }
  const sentences = [
    all.length === 0 ? "" : `${reference} is ahead of every engine in: ${all.join("; ")}.`,
    some.length === 0 ? "" : `${reference} is ahead of some engines in: ${some.join("; ")}.`,
  ].filter((sentence) => sentence !== "");
  return sentences.length === 0 ? [] : [sentences.join(" ")];
}

/** What went wrong is said beside the figures, too. */
export function faultText(report: Comparison): string[] {
  const lines = faultsOf(report);
  const errors = `Errors in this run, which no rate counts: ${lines.map(oneLine).join("; ")}.`;
  return [...warningsOf(report), ...(lines.length === 0 ? [] : [errors])];
}

/** Characters of one fault: a server's last words may fill a screen. */
const FAULT_CHARS_MAX = 200;

/** Without the paths of the machine, which say nothing to a reader. */
function oneLine(text: string): string {
  const line = text
    .replace(/\s+/g, " ")
    .replace(/\|/g, "/")
    .replace(/(?<=[\s"(])\/\S+/g, "a file");
  return line.length > FAULT_CHARS_MAX ? `${line.slice(0, FAULT_CHARS_MAX)}...` : line;
}
