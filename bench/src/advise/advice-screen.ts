import type { Comparison } from "../compare/run-record.js";
import { aligned } from "../report/aligned.js";
import type { FigureLine } from "../report/figure-cells.js";
import { formatInterval, formatRatio, NO_CLEAR_DIFFERENCE, shortName } from "../report/format.js";
import { wrap } from "../report/wrap.js";
import type { Ratio } from "../statistics/paired-ratio.js";
import { type Advice, adviceOf } from "./advice.js";
import { adviceHeading, adviceText } from "./advice-text.js";

const WIDTH_DEFAULT = 100;
/** Stands for `NO_CLEAR_DIFFERENCE` where the terminal is too narrow for it. */
const UNCLEAR_SIGN = "~";

/** A report of `advise` for a terminal: one screen for each size of cluster. */
export function adviceScreen(report: Comparison, width = WIDTH_DEFAULT): string {
  return adviceOf(report)
    .map((advice) => screenOf(advice, width))
    .join("\n\n");
}

function screenOf(advice: Advice, width: number): string {
  const spelledOut = aligned(rowsOf(advice, NO_CLEAR_DIFFERENCE));
  const fits = spelledOut.every((line) => line.length <= width);
  const base = shortName(advice.baseline?.name ?? "the first engine");
  const under =
    Number(advice.comparison.options.rounds) > 1
      ? `Under each figure: the 95 % interval of its ratio to ${base}`
      : `Under each figure: its ratio to ${base}, which may be noise`;
  const signs = `${fits ? "" : `; ${UNCLEAR_SIGN} ${NO_CLEAR_DIFFERENCE}`}; * best of the row.`;
  return [
    wrap(adviceHeading(advice), { width }),
    "",
    ...(fits ? spelledOut : inBlocks(rowsOf(advice, UNCLEAR_SIGN), width)),
    wrap(under + signs, { width }),
    "",
    ...adviceText(advice).map(([lead, text]) =>
      // A flag must stay on one line to be pasted.
      lead === "Flag:" ? lead.padEnd(8) + text : wrap(text, { lead: lead.padEnd(8), width }),
    ),
  ].join("\n");
}

/** Two lines a row: the figures, and under them their ratios. */
function rowsOf({ comparison, lines, scores }: Advice, unclear: string): string[][] {
  const finding = (ratio: Ratio | undefined): string => {
    if (ratio === undefined) return "";
    if (ratio.interval === undefined) return formatRatio(ratio.value);
    const interval = formatInterval(ratio);
    return interval === NO_CLEAR_DIFFERENCE ? unclear : `${interval}x`;
  };
  const names = comparison.targets.map(({ name }) => name);
  // Settings go on a second line, which keeps the columns narrow.
  const heads = names.map((name) => shortName(name).split("?"));
  return [
    ["", ...heads.map(([engine = ""]) => engine)],
    ["", ...heads.map(([, ...settings]) => settings.join("?"))],
    ...lines.flatMap((line) => [
      [line.label, ...line.cells.map(({ target, text }) => starred(line, target) + text)],
      [`  ${line.detail}`, ...line.cells.map(({ ratio }) => finding(ratio))],
    ]),
    ["score", ...names.map((name) => finding(scores.get(name)))],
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
