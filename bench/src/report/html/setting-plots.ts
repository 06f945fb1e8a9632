import type { Comparison, ReportedTarget } from "../../compare/run-record.ts";
import type { Figure } from "../figure-cells.ts";
import { medianOf, runsOf } from "../summary.ts";
import { linearAxis, pointAxis } from "./axis.ts";
import type { Part } from "./parts.ts";
import { figure, legend, lineOf } from "./series.ts";
import { type Line, svgPlot } from "./svg-plot.ts";

/**
 * A part for each setting of an engine that was swept, with a plot for each figure. The values stand
 * in the order in which they were given. A server without a sweep is a level line.
 */
export function settingPlots(report: Comparison, figures: readonly Figure[]): Part[] {
  const axes = new Set(report.targets.flatMap(({ point }) => point?.axis ?? []));
  return [...axes].map((axis) => {
    const shown = report.targets.filter(({ point }) => (point?.axis ?? axis) === axis);
    const values = [...new Set(shown.flatMap(({ point }) => point?.value ?? []))];
    const curveOf = ({ name, point }: ReportedTarget): string => point?.curve ?? name;
    const curves = [...new Set(shown.map(curveOf))];
    // Colours and legend go by curve.
    const targets = curves.map((name) => ({
      name,
      isReference: shown.some((one) => one.name === name && one.isReference),
    }));
    const x = pointAxis([...values.keys()], axis, (i) => values[i]!);
    const plots = figures.map((measure) => {
      const lines = curves
        .map((curve): Line => {
          const points = values.flatMap((value, i) => {
            const { name = "" } =
              shown.find(
                (one) => curveOf(one) === curve && (one.point?.value ?? value) === value,
              ) ?? {};
            const height = medianOf(runsOf(report, measure.workload, name), measure);
            return Number.isFinite(height) ? [[i, height] as const] : [];
          });
          return lineOf({ ...report, targets }, curve, points);
        })
        .filter(({ points }) => points.length > 0);
      if (lines.length === 0) return "";
      const most = Math.max(...lines.flatMap(({ points }) => points.map(([, height]) => height)));
      const y = linearAxis(most, "", measure.format);
      return figure(measure.label, svgPlot({ lines, x, y, hasDots: true }));
    });
    const content = `${legend({ ...report, targets }, curves)}<div class="plots">${plots.join("")}</div>`;
    return { heading: `Sweep over ${axis}`, content };
  });
}
