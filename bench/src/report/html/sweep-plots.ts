import { type Comparison, type CurvePosition, isFill } from "../../compare/run-record.ts";
import { formatLatency, formatWhole } from "../format.ts";
import { CPU, P99, type Quantity, RATE, RSS, STORE } from "../quantities.ts";
import { medianOf, runsOf } from "../summary.ts";
import { type Axis, bytesAxis, latencyAxis, linearAxis, pointAxis } from "./axis.ts";
import type { Part } from "./parts.ts";
import { figure, legend, lineOf } from "./series.ts";
import { svgPlot } from "./svg-plot.ts";
import { compact } from "./words.ts";

type Upright = (heights: readonly number[], unit: string) => Axis;
type Measure = readonly [title: string, Quantity, Upright];

const OF_LOAD: readonly Measure[] = [
  ["rate", RATE, (all, unit) => linearAxis(Math.max(...all), `${unit}/s`, compact)],
  ["p99", P99, (all) => latencyAxis(all)],
  ["server CPU each", CPU, (all) => linearAxis(Math.max(...all), "CPU time", formatLatency)],
];

const OF_FILL: readonly Measure[] = [
  ["memory after it", RSS, (all) => bytesAxis(all, "resident memory")],
  ["store after it", STORE, (all) => bytesAxis(all, "bytes on disk")],
];

/** A part for the flag that was swept, with a row of plots for each workload; none without a sweep. */
export function sweepPlots(report: Comparison): Part[] {
  const points = report.workloads.flatMap(({ point }) => point ?? []);
  const names = report.targets.map(({ name }) => name);
  return [...new Set(points.map(({ axis }) => axis))].map((axis) => {
    const curves = new Set(points.filter((one) => one.axis === axis).map(({ curve }) => curve));
    const rows = [...curves]
      .sort((a, b) => Number(isFill(a)) - Number(isFill(b)))
      .map((curve) =>
        (isFill(curve) ? OF_FILL : OF_LOAD).map((one) => plot(report, { axis, curve }, one)),
      );
    const plots = rows.map((row) => `<div class="plots">${row.join("")}</div>`);
    return { heading: `Sweep over --${axis}`, content: legend(report, names) + plots.join("") };
  });
}

function plot(
  report: Comparison,
  { axis, curve }: Pick<CurvePosition, "axis" | "curve">,
  [title, quantity, upright]: Measure,
): string {
  const rows = report.workloads.filter(
    ({ point }) => point?.axis === axis && point.curve === curve,
  );
  const values = rows.map(({ point }) => point!.value);
  // Names and ranges stand at even distances.
  const places = values.map((value, i) => (typeof value === "number" ? value : i));
  const lines = report.targets.flatMap(({ name: target }) => {
    const points = rows
      .map(({ name }, i) => [places[i]!, medianOf(runsOf(report, name, target), quantity)] as const)
      .filter(([, height]) => Number.isFinite(height));
    return points.length === 0 ? [] : [lineOf(report, target, points)];
  });
  if (lines.length === 0) return "";
  const x = pointAxis(places, `--${axis}`, (place) =>
    typeof values[0] === "number" ? formatWhole(place) : `${values[place]}`,
  );
  const { unit } = report.runs.find((run) =>
    rows.some(({ name }) => name === run.workload),
  )!.result;
  const heights = lines.flatMap(({ points }) => points.map(([, height]) => height));
  return figure(
    `${curve}: ${title}`,
    svgPlot({ lines, x, y: upright(heights, unit), hasDots: true }),
  );
}
