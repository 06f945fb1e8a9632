import { BenchError } from "../bench-error.ts";
import type { Comparison } from "../compare/run-record.ts";
import { isOpenLoop, referenceName, roundsRun } from "./conditions.ts";
import { type FigureCell, type FigureLine, figureLine } from "./figure-cells.ts";
import { escapeHtml, formatFinding, shortName } from "./format.ts";
import { type Axis, linearAxis } from "./html/axis.ts";
import { COMPARE } from "./kinds/compare.ts";
import { REPLAY } from "./kinds/replay.ts";
import { kindOf } from "./kinds.ts";

/** In pixels. `left` and `right` bound the axis; names stand before it, and figures behind it. */
const LAYOUT = { width: 820, left: 220, right: 600, top: 68, row: 20, gap: 14, bottom: 30 };

/**
 * The chart has its own background, since a page's theme may differ from the system's. The colours
 * are those of the HTML report.
 */
const STYLE = `
svg { --paper: #fff; --ink: #1b1f24; --dim: #59636e; --rule: #d9dee3;
  --s0: #56a8d8; --s1: #ee9554; --s2: #47bd9c; --s3: #cf8bbd; }
@media (prefers-color-scheme: dark) { svg { --paper: #0f1216; --ink: #e6e9ec; --dim: #9da7b1;
  --rule: #343b44; --s0: #1f77b0; --s1: #b8560f; --s2: #12836a; --s3: #9c4a86; } }
text { font: 13px system-ui, sans-serif; fill: var(--ink); }
.head { font-weight: 600; } .title { font-size: 16px; } .dim { fill: var(--dim); }
.paper { fill: var(--paper); stroke: var(--rule); } .grid { stroke: var(--rule); }
.whisker { stroke: var(--ink); stroke-width: 1.5; } .one { stroke: var(--ink); stroke-dasharray: 4 3; }
.s0 { fill: var(--s0); } .s1 { fill: var(--s1); } .s2 { fill: var(--s2); } .s3 { fill: var(--s3); }
`;
const COLORS = 4;

/** The panels, from the top: a real cluster's load says more than a synthetic one. */
const KINDS = [REPLAY, COMPARE];

/**
 * An SVG of each server's figures as multiples of the reference's, with their intervals. The first
 * report of each kind that has such ratios gets a panel.
 * @throws BenchError "USAGE" if there is none
 */
export function renderChart(reports: readonly Comparison[]): string {
  const { width } = LAYOUT;
  const [titles, shapes]: [string[], string[]] = [[], []];
  let height = 0;
  for (const kind of KINDS) {
    const report = reports.find((one) => kindOf(one) === kind && linesOf(one).length > 0);
    if (report === undefined) continue;
    const drawn = panel(report);
    titles.push(drawn.title);
    shapes.push(`<g transform="translate(0 ${height})">`, ...drawn.shapes, "</g>");
    height += drawn.height;
  }
  if (height === 0) {
    const workloads = COMPARE.chart!.figures.map(({ workload }) => workload).join(", ");
    const needs = `of replay, or of compare without --rate and with one of the workloads ${workloads}`;
    throw new BenchError("USAGE", `--chart needs a report of two servers and two rounds: ${needs}`);
  }
  const size = `width="${width}" height="${height}" viewBox="0 0 ${width} ${height}"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} role="img">`,
    `<title>${escapeHtml(titles.join(". "))}</title><style>${STYLE}</style>`,
    `<rect class="paper" x="0.5" y="0.5" width="${width - 1}" height="${height - 1}" rx="6"/>`,
    ...shapes,
    "</svg>\n",
  ].join("\n");
}

function linesOf(report: Comparison): FigureLine[] {
  return (isOpenLoop(report) ? [] : kindOf(report).chart!.figures)
    .map((figure) => figureLine(report, figure))
    .filter(({ cells }) => cells.some(({ ratio }) => ratio?.interval !== undefined));
}

function panel(report: Comparison) {
  const { top, row, gap, bottom } = LAYOUT;
  const lines = linesOf(report);
  const highs = lines.flatMap(({ cells }) => cells.map(({ ratio }) => ratio?.interval?.high ?? 1));
  const axis = linearAxis(Math.max(...highs), "", (value) => `${Number(value.toFixed(2))}x`);
  const groupHeight = Math.max(3, report.targets.length - 1) * row + gap;
  const end = top + lines.length * groupHeight - gap;
  const reference = shortName(referenceName(report) ?? "");
  const title = `${kindOf(report).chart!.title}, as multiples of ${reference}`;
  const legend = `Whiskers are 95 % intervals from ${roundsRun(report)} rounds. The dashed line is ${reference}.`;
  const shapes = [
    text(title, { x: 16, y: 27, look: "head title" }),
    text(legend, { x: 16, y: 47, look: "dim" }),
    ...axis.ticks.flatMap(({ value, label }) => [
      `<path class="grid" d="M${xOf(axis, value)} ${top - 4}V${end + 4}"/>`,
      text(label, { x: xOf(axis, value), y: end + 19, look: "dim", anchor: "middle" }),
    ]),
    ...lines.flatMap((line, i) => group(line, axis, top + i * groupHeight)),
    `<path class="one" d="M${xOf(axis, 1)} ${top - 4}V${end + 4}"/>`,
  ];
  return { title, shapes, height: end + bottom };
}

/** A figure's name, with the reference's value under it, and a bar for each other server. */
function group({ label, cells, isLessBetter }: FigureLine, axis: Axis, top: number): string[] {
  const reference = cells.find(({ isReference }) => isReference)!;
  const notes = [
    `${shortName(reference.target)}: ${reference.text}`,
    `${isLessBetter ? "less" : "more"} is better`,
  ];
  return [
    text(label, { x: 16, y: top + 14, look: "head" }),
    ...notes.map((note, i) =>
      text(note, { x: 16, y: top + 14 + (i + 1) * LAYOUT.row, look: "dim" }),
    ),
    ...cells
      .filter((cell) => cell !== reference)
      .flatMap((cell, i) => bar(cell, axis, { y: top + i * LAYOUT.row, look: `s${i % COLORS}` })),
  ];
}

function bar({ target, ratio }: FigureCell, axis: Axis, place: { y: number; look: string }) {
  const { left, right } = LAYOUT;
  const { y, look } = place;
  const name = text(shortName(target), { x: left - 8, y: y + 14, anchor: "end" });
  if (ratio?.interval === undefined) return [name];
  const [low, high] = [xOf(axis, ratio.interval.low), xOf(axis, ratio.interval.high)];
  const width = xOf(axis, ratio.value) - left;
  return [
    name,
    `<rect class="${look}" x="${left}" y="${y + 2}" width="${width}" height="16"/>`,
    `<path class="whisker" d="M${low} ${y + 6}v8m0 -4H${high}m0 -4v8"/>`,
    text(formatFinding(ratio), { x: right + 12, y: y + 14 }),
  ];
}

function xOf(axis: Axis, value: number): number {
  return Math.round(LAYOUT.left + axis.place(value) * (LAYOUT.right - LAYOUT.left));
}

function text(
  content: string,
  at: { x: number; y: number; look?: string; anchor?: string },
): string {
  const { x, y, look = "", anchor = "start" } = at;
  return `<text x="${x}" y="${y}" class="${look}" text-anchor="${anchor}">${escapeHtml(content)}</text>`;
}
