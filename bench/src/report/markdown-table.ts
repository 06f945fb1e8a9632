import type { Comparison } from "../compare/run-record.js";
import { type FigureLine, withRatio } from "./figure-cells.js";
import { shortName } from "./format.js";

/** A row a figure and a column a server, with the ratios in brackets. */
export function markdownTable(
  { targets }: Pick<Comparison, "targets">,
  corner: string,
  lines: readonly FigureLine[],
): string {
  const row = (cells: readonly string[]): string => `| ${cells.join(" | ")} |`;
  return [
    row([corner, ...targets.map(({ name }) => shortName(name))]),
    `|${"---|".repeat(targets.length + 1)}`,
    ...lines.map(({ label, cells }) => row([label, ...cells.map(withRatio)])),
  ].join("\n");
}
