import type { Comparison } from "../../compare/run-record.js";
import { formatLatency, formatNumber } from "../format.js";
import type { Kind } from "../kind.js";
import { type Axis, bytesAxis, latencyAxis, linearAxis, pointAxis } from "../page/axis.js";
import { plainTable } from "../page/figure-table.js";
import { figure, legend, lineOf } from "../page/series.js";
import { type Line, svgPlot } from "../page/svg-plot.js";
import { compact } from "../page/words.js";
import { CPU, P99, type Quantity, BARE_RATE as RATE, RSS, STORE } from "../quantities.js";
import { medianOf, runsOf } from "../summary.js";
import { bordered } from "../terminal.js";

/** The report of `growth`: each quantity over each axis. The manual has no table of it. */
export const GROWTH: Kind = {
  title: "Kvorum: growth",
  screen: (report) =>
    plotsOf(report).map((plot) => bordered(rowsOf(plot, plot.title, formatNumber))),
  markdown: () => [],
  page(report) {
    const plots = plotsOf(report);
    const names = legend(
      report,
      report.targets.map(({ name }) => name),
    );
    const parts = [...new Set(plots.map(({ axis }) => axis))].map((axis) => {
      const drawn = plots.filter((plot) => plot.axis === axis).map(draw);
      const note = `<p class="dim">${NOTES[axis] ?? ""}</p>`;
      const content = `${note}${names}<div class="plots">${drawn.join("")}</div>`;
      return { heading: `Over ${axis}`, content };
    });
    const tables = plots.map((one) =>
      figure(one.title, plainTable(rowsOf(one, one.axis, compact))),
    );
    const content = `<div class="plots">${tables.join("")}</div>`;
    return [...parts, { heading: "The same in numbers", content }];
  },
};

type Upright = (heights: readonly number[]) => Axis;

const REQUESTS: Upright = (all) => linearAxis(Math.max(...all), "requests/s", compact);
const CPU_TIME: Upright = (all) => linearAxis(Math.max(...all), "CPU time", formatLatency);

const CURVES: readonly (readonly [curve: string, title: string, Quantity, Upright])[] = [
  ["put", "put rate", RATE, REQUESTS],
  ["put", "put p99", P99, latencyAxis],
  ["put", "server CPU of a put", CPU, CPU_TIME],
  ["range", "range rate", RATE, REQUESTS],
  ["range", "range p99", P99, latencyAxis],
  ["range", "server CPU of a range", CPU, CPU_TIME],
  ["fill", "resident memory after the fill", RSS, (all) => bytesAxis(all, "resident memory")],
  ["fill", "store on disk after the fill", STORE, (all) => bytesAxis(all, "bytes on disk")],
];

const NOTES: Readonly<Record<string, string>> = {
  keys:
    "The stores grow from point to point, and puts and ranges go to random keys of all that are " +
    "there. Memory is what the server's process holds right after the last key was put.",
  connections:
    "On the first number of keys. Each connection has one call at a time unless the command says " +
    "otherwise, so that its rate is the reciprocal of the latency.",
};

interface Plot {
  readonly title: string;
  /** What grows: "keys" or "connections". */
  readonly axis: string;
  readonly format: Quantity["format"];
  readonly upright: Upright;
  /** One for each target that has a point. */
  readonly lines: readonly Line[];
}

function plotsOf(report: Comparison): Plot[] {
  const axes = new Set(report.workloads.flatMap(({ point }) => point?.axis ?? []));
  const plots = [...axes].flatMap((axis) =>
    CURVES.map(([curve, title, quantity, upright]) => {
      const pointsOf = (target: string) =>
        report.workloads.flatMap(({ name, point }) => {
          if (point?.axis !== axis || point.curve !== curve) return [];
          const value = medianOf(runsOf(report, name, target), quantity);
          return Number.isFinite(value) ? [[point.value, value] as const] : [];
        });
      const lines = report.targets
        .map(({ name }) => lineOf(report, name, pointsOf(name)))
        .filter(({ points }) => points.length > 0);
      return { title: `${title} over ${axis}`, axis, format: quantity.format, upright, lines };
    }),
  );
  return plots.filter(({ lines }) => lines.length > 0);
}

function valuesOf(lines: readonly Line[]): number[] {
  return [...new Set(lines.flatMap(({ points }) => points.map(([x]) => x)))].sort((a, b) => a - b);
}

function draw({ title, axis, upright, lines }: Plot): string {
  const x = pointAxis(valuesOf(lines), `${axis} (logarithmic)`, compact);
  const y = upright(lines.flatMap(({ points }) => points.map(([, height]) => height)));
  return figure(title, svgPlot({ lines, x, y, hasDots: true }));
}

/** A row for each server, and a column for each point. */
function rowsOf({ format, lines }: Plot, corner: string, head: (x: number) => string): string[][] {
  const values = valuesOf(lines);
  const rows = lines.map(({ label, points }) => {
    const byX = new Map(points);
    return [label, ...values.map((x) => (byX.has(x) ? format(byX.get(x)!) : "-"))];
  });
  return [[corner, ...values.map((x) => head(x))], ...rows];
}
