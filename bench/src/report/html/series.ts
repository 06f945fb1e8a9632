import type { Comparison } from "../../compare/run-record.ts";
import { escapeHtml } from "../format.ts";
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
