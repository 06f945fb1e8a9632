import type { RunRecord } from "../../compare/run-record.js";
import type { UsagePoint } from "../../compare/usage-watch.js";
import type { TimelinePoint } from "../../load/tally.js";
import { escapeHtml, formatLatency, formatList } from "../format.js";
import type { Summary } from "../summary.js";
import { linearAxis, logAxis } from "./axis.js";
import { CURVE_SAMPLES_MIN } from "./curve-samples.js";
import { figure } from "./series.js";
import { type Line, svgPlot } from "./svg-plot.js";
import { compact } from "./words.js";

type Classes = ReadonlyMap<string, string>;

/**
 * The plots of one workload; "" when there is nothing to draw.
 * @param isSteady all targets got the same load, so latency is plotted over time instead of rate
 */
export function workloadPlots(
  summaries: readonly Summary[],
  classes: Classes,
  { isSteady }: { readonly isSteady: boolean },
): string {
  const isDisturbed = summaries.some(({ typical }) => typical.result.bands !== undefined);
  const latency = latencyPlot(summaries, classes);
  if (isDisturbed) {
    return grid(latency) + BANDS_NOTE + grid(disturbedPlots(summaries, classes), " pairs");
  }
  const course = isSteady ? coursePlot(summaries, classes) : timelinePlot(summaries, classes);
  return grid(latency + course) + grid(usagePlots(summaries, classes));
}

const BANDS_NOTE =
  `<p class="dim">Left of the dashed line nothing disturbed the puts; right of it, the bands show ` +
  `when a compaction or defragmentation was running. The latency above is that of the right ` +
  `half.</p>`;

function grid(figures: string, more = ""): string {
  return figures === "" ? "" : `<div class="plots${more}">${figures}</div>`;
}

/**
 * A plot is drawn if one server has `least` samples. It then shows every server that has any, as the
 * legend promises; `lacking` is HTML that names the others.
 */
function drawable(
  summaries: readonly Summary[],
  samples: (run: RunRecord) => number,
  least: number,
) {
  const isDrawn = summaries.some(({ typical }) => samples(typical) >= least);
  const shown = summaries.filter(({ typical }) => isDrawn && samples(typical) > 0);
  const names = summaries.filter((summary) => !shown.includes(summary)).map(({ target }) => target);
  const lacking =
    names.length === 0 ? "" : `<p class="dim">No samples of ${escapeHtml(formatList(names))}.</p>`;
  return { shown, lacking };
}

/** Percentiles on an axis where each further nine is as far: 90, 99, 99.9, 99.99 %. */
function latencyPlot(summaries: readonly Summary[], classes: Classes): string {
  const { shown, lacking } = drawable(
    summaries,
    (run) => run.result.latency.count,
    CURVE_SAMPLES_MIN,
  );
  if (shown.length === 0) return "";
  const beyond = (fraction: number): number => 1 / Math.max(1e-4, 1 - fraction);
  const lines = shown.map(({ target, typical }) =>
    lineOf(
      target,
      classes,
      typical.result.curve.map(
        ({ fraction, latencyUs }) => [beyond(fraction), Math.max(1, latencyUs)] as const,
      ),
    ),
  );
  const all = lines.flatMap((line) => line.points.map(([, us]) => us));
  const percent = (value: number): string => `${Number(((1 - 1 / value) * 100).toFixed(3))} %`;
  const x = logAxis({ least: 1, most: 1e4 }, "fraction of the calls that took at most", percent);
  const bounds = { least: Math.min(...all), most: Math.max(...all) };
  const y = logAxis(bounds, "latency (logarithmic)", formatLatency);
  return figure("Latency", svgPlot({ lines, x, y }), lacking);
}

function timelinePlot(summaries: readonly Summary[], classes: Classes): string {
  const { shown, lacking } = drawable(summaries, (run) => run.result.timeline.length, 2);
  if (shown.length === 0) return "";
  const lines = shown.map(({ target, typical }) =>
    lineOf(
      target,
      classes,
      over(typical.result.timeline, (point) => point.ratePerSecond),
    ),
  );
  const unit = shown[0]!.typical.result.unit === "events" ? "puts" : "requests";
  const y = linearAxis(most(lines), `${unit} a second`, compact);
  return figure("Rate over time", svgPlot({ lines, x: secondsAxis(lines), y }), lacking);
}

function coursePlot(summaries: readonly Summary[], classes: Classes): string {
  const { shown, lacking } = drawable(summaries, (run) => run.result.timeline.length, 2);
  const lines = shown.map(({ target, typical }) => {
    const answered = typical.result.timeline.filter(({ ratePerSecond }) => ratePerSecond > 0);
    const points = over(answered, ({ p99Us }) => Math.max(1, p99Us));
    return lineOf(target, classes, points);
  });
  const all = lines.flatMap(({ points }) => points.map(([, us]) => us));
  if (all.length === 0) return "";
  const bounds = { least: Math.min(...all), most: Math.max(...all) };
  const y = logAxis(bounds, "p99 (logarithmic)", formatLatency);
  return figure("Latency over time", svgPlot({ lines, x: secondsAxis(lines), y }), lacking);
}

/** Server usage is sampled twice a second; fewer points than this show no trend. */
const USAGE_POINTS_MIN = 8;

/** What the servers used over time, in runs that are long enough to show it. */
function usagePlots(summaries: readonly Summary[], classes: Classes): string {
  const { shown, lacking } = drawable(summaries, (run) => run.usage?.length ?? 0, USAGE_POINTS_MIN);
  if (shown.length === 0) return "";
  const pick = (of: (point: UsagePoint) => number) =>
    shown.map(({ target, typical }) =>
      lineOf(
        target,
        classes,
        typical.usage!.map((point) => [point.atMs / 1000, of(point)] as const),
      ),
    );
  const busy = pick(({ processors }) => processors);
  const memory = pick(({ rssBytes }) => rssBytes / 2 ** 20);
  const x = secondsAxis(busy);
  const busyAxis = linearAxis(most(busy), "processors", compact);
  const memoryAxis = linearAxis(most(memory), "MiB", compact);
  return (
    figure(
      "CPU cores that the server keeps busy",
      svgPlot({ lines: busy, x, y: busyAxis }),
      lacking,
    ) +
    figure("Resident memory of the server", svgPlot({ lines: memory, x, y: memoryAxis }), lacking)
  );
}

const SMALL_HEIGHT = 190;

/**
 * For each target the rate and the p99 over time, all on one scale; what disturbed it stands behind
 * as bands, and a dashed line where the disturbing began.
 */
function disturbedPlots(summaries: readonly Summary[], classes: Classes): string {
  const shown = summaries.filter(({ typical }) => typical.result.timeline.length > 1);
  const pick = (of: (point: TimelinePoint) => number) =>
    shown.map(({ target, typical }) => lineOf(target, classes, over(typical.result.timeline, of)));
  const rates = pick((point) => point.ratePerSecond);
  const p99s = pick((point) => Math.max(1, point.p99Us));
  if (rates.length === 0) return "";
  const x = secondsAxis(rates);
  const rateAxis = linearAxis(most(rates), "puts a second", compact);
  const latencies = p99s.flatMap(({ points }) => points.map(([, us]) => us)).filter((us) => us > 1);
  const bounds = { least: Math.min(...latencies), most: Math.max(...latencies) };
  const latencyAxis = logAxis(bounds, "p99 (logarithmic)", formatLatency);
  return shown
    .map(({ target, typical }, i) => {
      const bands = (typical.result.bands ?? []).map(({ fromMs, toMs }) => ({
        from: fromMs / 1000,
        to: toMs / 1000,
      }));
      const common = { x, bands, mark: typical.result.seconds, height: SMALL_HEIGHT };
      const points = p99s[i]!.points.filter(([, us]) => us > 1);
      return (
        figure(`${target}: rate`, svgPlot({ ...common, lines: [rates[i]!], y: rateAxis })) +
        figure(
          `${target}: p99`,
          svgPlot({ ...common, lines: [{ ...p99s[i]!, points }], y: latencyAxis }),
        )
      );
    })
    .join("");
}

function lineOf(target: string, classes: Classes, points: Line["points"]): Line {
  return { series: classes.get(target) ?? "", label: target, points };
}

function over(
  timeline: readonly TimelinePoint[],
  of: (point: TimelinePoint) => number,
): Line["points"] {
  const group = Math.ceil(timeline.length / POINTS_MAX);
  const points: [x: number, y: number][] = [];
  for (let i = 0; i < timeline.length; i += group) {
    const part = timeline.slice(i, i + group);
    const sum = part.reduce((total, point) => total + of(point), 0);
    points.push([part[0]!.atMs / 1000, sum / part.length]);
  }
  return points;
}

/** More points than this are drawn as their means, or a line turns into an area. */
const POINTS_MAX = 100;

function most(lines: readonly Line[]): number {
  return Math.max(...lines.flatMap(({ points }) => points.map(([, y]) => y)));
}

function secondsAxis(lines: readonly Line[]) {
  const last = Math.max(...lines.flatMap(({ points }) => points.map(([x]) => x)));
  return linearAxis(last, "seconds", compact);
}
