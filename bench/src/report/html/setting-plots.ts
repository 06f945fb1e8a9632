import type { Comparison, ReportedTarget } from "../../compare/run-record.ts";
import type { Figure } from "../figure-cells.ts";
import { formatBytes } from "../format.ts";
import { runsOf } from "../summary.ts";
import { bytesAxis, linearAxis, pointAxis } from "./axis.ts";
import type { Part } from "./parts.ts";
import { figure, heightsOf, legend, lineOf, sweptLine, WHISKERS_NOTE } from "./series.ts";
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
          const places = values.map((value, i) => {
            const { name = "" } =
              shown.find(
                (one) => curveOf(one) === curve && (one.point?.value ?? value) === value,
              ) ?? {};
            return [i, runsOf(report, measure.workload, name)] as const;
          });
          return sweptLine(lineOf({ ...report, targets }, curve, []), places, measure);
        })
        .filter(({ points }) => points.length > 0);
      if (lines.length === 0) return "";
      const heights = heightsOf(lines);
      const y =
        measure.format === formatBytes
          ? bytesAxis(heights, "")
          : linearAxis(Math.max(...heights), "", measure.format);
      return figure(measure.label, svgPlot({ lines, x, y, hasDots: true }));
    });
    const content = `${WHISKERS_NOTE}${legend({ ...report, targets }, curves)}<div class="plots">${plots.join("")}</div>`;
    return { heading: `Sweep over ${axis}`, content };
  });
}
