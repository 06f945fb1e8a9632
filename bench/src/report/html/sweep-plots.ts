import { type Comparison, type CurvePosition, isFill } from "../../compare/run-record.ts";
import { formatLatency, formatWhole } from "../format.ts";
import { CPU, GROWTH, P99, type Quantity, RATE, RSS, STORE, WRITTEN } from "../quantities.ts";
import { runsOf } from "../summary.ts";
import { type Axis, bytesAxis, latencyAxis, linearAxis, pointAxis } from "./axis.ts";
import type { Part } from "./parts.ts";
import { figure, heightsOf, legend, lineOf, sweptLine, WHISKERS_NOTE } from "./series.ts";
import { svgPlot } from "./svg-plot.ts";
import { compact } from "./words.ts";

type Upright = (heights: readonly number[], unit: string) => Axis;
type Measure = readonly [title: string, Quantity, Upright];

/** A faster server takes more puts in a run, so only the figures per byte put compare its disk. */
export const DISK_PLOTS: readonly Measure[] = [
  ["size on disk", STORE, (all) => bytesAxis(all, "the store, without the WAL")],
  ["growth per byte put", GROWTH, (all) => linearAxis(Math.max(...all), "bytes", compact)],
  ["bytes written per byte put", WRITTEN, (all) => linearAxis(Math.max(...all), "bytes", compact)],
];

const OF_LOAD: readonly Measure[] = [
  ["rate", RATE, (all, unit) => linearAxis(Math.max(...all), `${unit}/s`, compact)],
  ["p99", P99, (all) => latencyAxis(all)],
  ["server CPU each", CPU, (all) => linearAxis(Math.max(...all), "CPU time", formatLatency)],
  ...DISK_PLOTS,
];

const OF_FILL: readonly Measure[] = [
  ["memory after it", RSS, (all) => bytesAxis(all, "resident memory")],
  ...DISK_PLOTS,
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
    return {
      heading: `Sweep over --${axis}`,
      content: WHISKERS_NOTE + legend(report, names) + plots.join(""),
    };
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
    const runs = rows.map(({ name }, i) => [places[i]!, runsOf(report, name, target)] as const);
    const line = sweptLine(lineOf(report, target, []), runs, quantity);
    return line.points.length === 0 ? [] : [line];
  });
  if (lines.length === 0) return "";
  const x = pointAxis(places, `--${axis}`, (place) =>
    typeof values[0] === "number" ? formatWhole(place) : `${values[place]}`,
  );
  const { unit } = report.runs.find((run) =>
    rows.some(({ name }) => name === run.workload),
  )!.result;
  return figure(
    `${curve}: ${title}`,
    svgPlot({ lines, x, y: upright(heightsOf(lines), unit), hasDots: true }),
  );
}
