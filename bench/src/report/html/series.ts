import type { Comparison, RunRecord } from "../../compare/run-record.ts";
import { meanRatio } from "../../statistics/paired-ratio.ts";
import { escapeHtml } from "../format.ts";
import type { Quantity } from "../quantities.ts";
import { medianOf, samplesOf } from "../summary.ts";
import type { Line } from "./svg-plot.ts";

/** Colours there are beside the reference's; further targets begin anew. */
const COLORS = 6;

/** The class that colours a target: the reference is grey, whoever else is there. */
export function seriesOf({ targets }: Comparison, target: string): string {
  const i = targets
    .filter(({ isReference }) => !isReference)
    .findIndex(({ name }) => name === target);
  return i < 0 ? "reference" : `s${i % COLORS}`;
}

export function lineOf(report: Comparison, target: string, points: Line["points"]): Line {
  return { series: seriesOf(report, target), label: target, points };
}

/** An interval whose ends are further apart than this factor would flatten the rest of its plot. */
const WHISKER_FACTOR_MAX = 10;

export const WHISKERS_NOTE =
  '<p class="dim">Dots are medians. Whiskers are 95 % intervals over the rounds, and are left out ' +
  "where the rounds are too few.</p>";

/** A line of a sweep through the medians of the runs at each place, with their intervals. */
export function sweptLine(
  line: Pick<Line, "series" | "label">,
  places: readonly (readonly [x: number, runs: readonly RunRecord[]])[],
  quantity: Quantity,
): Line {
  const known = places.filter(([, runs]) => Number.isFinite(medianOf(runs, quantity)));
  const whiskers = known.flatMap(([x, runs]) => {
    const { low = 0, high = Infinity } =
      meanRatio([...samplesOf(runs, quantity).values()])?.interval ?? {};
    return high < WHISKER_FACTOR_MAX * low ? [[x, low, high] as const] : [];
  });
  return { ...line, whiskers, points: known.map(([x, runs]) => [x, medianOf(runs, quantity)]) };
}

/** Every value that these lines draw on the upright axis. */
export function heightsOf(lines: readonly Line[]): number[] {
  return lines.flatMap(({ points, whiskers = [] }) =>
    [...points, ...whiskers].flatMap(([, ...y]) => y),
  );
}

/** A bar from zero with a whisker from `low` to `high`. Its full width stands for `most`. */
export function track(
  { value, low, high }: Record<"value" | "low" | "high", number>,
  most: number,
): string {
  const percent = (part: number): string => `${Math.round((part / most) * 1000) / 10}%`;
  const whisker =
    high > low ? `<u style="left:${percent(low)};width:${percent(high - low)}"></u>` : "";
  return `<div class="track"><b style="width:${percent(value)}"></b>${whisker}</div>`;
}

/** Swatches with names, as a line of its own, so that it never covers a curve. */
export function legend(report: Comparison, shown: readonly string[]): string {
  const item = (name: string) =>
    `<li class="${seriesOf(report, name)}"><i></i>${escapeHtml(name)}</li>`;
  return `<ul class="legend">${shown.map(item).join("")}</ul>`;
}

/** A plot with its caption and legend. */
export function figure(caption: string, content: string, below = ""): string {
  return `<figure><figcaption>${escapeHtml(caption)}</figcaption>${content}${below}</figure>`;
}
