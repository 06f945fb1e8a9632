import type { Comparison, RunRecord } from "../../compare/run-record.ts";
import type { UsagePoint } from "../../compare/usage/usage-watch.ts";
import type { TimelinePoint } from "../../load/tally.ts";
import { escapeHtml, formatList } from "../format.ts";
import type { Summary } from "../summary.ts";
import { type Axis, latencyAxis, linearAxis, logAxis } from "./axis.ts";
import { figure, lineOf } from "./series.ts";
import { type Line, svgPlot } from "./svg-plot.ts";
import { compact } from "./words.ts";

/** Fewer samples than this have no curve; their median is said beside the bar. */
export const CURVE_SAMPLES_MIN = 100;
/** Server usage is sampled twice a second; fewer points than this show no trend. */
const USAGE_POINTS_MIN = 8;
/** More points than this are drawn as their means, or a line turns into an area. */
const POINTS_MAX = 100;
const SMALL_HEIGHT = 190;

/** A plot with a line for each target, from its typical run. */
interface RunPlot {
  readonly caption: string;
  /** The plot is drawn if one target has `samplesMin`. It then shows every target that has any. */
  readonly samples: (run: RunRecord) => number;
  readonly samplesMin: number;
  readonly points: (run: RunRecord) => Line["points"];
  /** Default: seconds. */
  readonly x?: Axis;
  readonly y: (heights: readonly number[]) => Axis;
}

/**
 * The plots of one workload; "" when there is nothing to draw.
 * @param isSteady all targets got the same load, so latency is plotted over time instead of rate
 */
export function workloadPlots(
  report: Comparison,
  summaries: readonly Summary[],
  { isSteady }: { readonly isSteady: boolean },
): string {
  const drawn = (...plots: RunPlot[]) =>
    grid(plots.map((plot) => drawPlot(report, summaries, plot)).join(""));
  if (summaries.some(({ typical }) => typical.result.bands !== undefined)) {
    return drawn(latencyCurve()) + BANDS_NOTE + grid(disturbedPlots(report, summaries), " pairs");
  }
  const unit = summaries[0]!.unit === "events" ? "puts" : "requests";
  return (
    drawn(latencyCurve(), isSteady ? LATENCY_OVER_TIME : rateOverTime(unit)) +
    drawn(
      usage("CPU cores that the server keeps busy", "processors", (point) => point.processors),
      usage("Resident memory of the server", "MiB", (point) => point.rssBytes / 2 ** 20),
    )
  );
}

const BANDS_NOTE =
  `<p class="dim">Left of the dashed line nothing disturbed the puts; right of it, the bands show ` +
  `when a compaction or defragmentation was running. The latency above is that of the right ` +
  `half.</p>`;

function grid(figures: string, more = ""): string {
  return figures === "" ? "" : `<div class="plots${more}">${figures}</div>`;
}

export function drawPlot(report: Comparison, summaries: readonly Summary[], plot: RunPlot): string {
  const { caption, samples, samplesMin } = plot;
  const shown = summaries.filter(({ typical }) => samples(typical) > 0);
  if (shown.every(({ typical }) => samples(typical) < samplesMin)) return "";
  const lines = shown.map(({ target, typical }) => lineOf(report, target, plot.points(typical)));
  if (heightsOf(lines).length === 0) return "";
  const names = summaries.filter((summary) => !shown.includes(summary)).map(({ target }) => target);
  const lacking =
    names.length === 0 ? "" : `<p class="dim">No samples of ${escapeHtml(formatList(names))}.</p>`;
  const { x = secondsAxis(lines) } = plot;
  return figure(caption, svgPlot({ lines, x, y: plot.y(heightsOf(lines)) }), lacking);
}

/** Percentiles on an axis where each further nine is as far: 90, 99, 99.9, 99.99 %. */
function latencyCurve(): RunPlot {
  const beyond = (fraction: number): number => 1 / Math.max(1e-4, 1 - fraction);
  const percent = (value: number): string => `${Number(((1 - 1 / value) * 100).toFixed(3))} %`;
  return {
    caption: "Latency",
    samples: (run) => run.result.latency.count,
    samplesMin: CURVE_SAMPLES_MIN,
    points: ({ result }) =>
      result.curve
        // The margin is for rounding: 100 samples do have a p99.
        .filter(({ fraction }) => beyond(fraction) <= result.latency.count + 0.5)
        .map((at) => [beyond(at.fraction), Math.max(1, at.latencyUs)]),
    x: logAxis({ least: 1, most: 1e4 }, "fraction of the calls that took at most", percent),
    y: (all) => latencyAxis(all, "latency"),
  };
}

/** A point of the timeline often has too few calls for a p99, and then has its slowest call. */
const TAIL = "p99, or the slowest of under 100";
const TIMELINE = { samples: (run: RunRecord) => run.result.timeline.length, samplesMin: 2 };

export function rateOverTime(unit: string): RunPlot {
  return {
    ...TIMELINE,
    caption: "Rate over time",
    points: ({ result }) => over(result.timeline, rateAt),
    y: (all) => linearAxis(Math.max(...all), `${unit} a second`, compact),
  };
}

const LATENCY_OVER_TIME: RunPlot = {
  ...TIMELINE,
  caption: "Latency over time",
  points: ({ result }) => over(result.timeline.filter(rateAt), p99At),
  y: (all) => latencyAxis(all, TAIL),
};

function usage(caption: string, unit: string, of: (point: UsagePoint) => number): RunPlot {
  return {
    caption,
    samples: (run) => run.usage?.length ?? 0,
    samplesMin: USAGE_POINTS_MIN,
    points: (run) => run.usage!.map((point) => [point.atMs / 1000, of(point)]),
    y: (all) => linearAxis(Math.max(...all), unit, compact),
  };
}

/**
 * For each target the rate and the p99 over time, all on one scale; what disturbed it stands behind
 * as bands, and a dashed line where the disturbing began.
 */
function disturbedPlots(report: Comparison, summaries: readonly Summary[]): string {
  const shown = summaries
    .filter(({ typical }) => typical.result.timeline.length > 1)
    .map(({ target, typical: { result } }) => ({
      result,
      rate: lineOf(report, target, over(result.timeline, rateAt)),
      p99: lineOf(
        report,
        target,
        over(result.timeline, p99At).filter(([, us]) => us > 1),
      ),
    }));
  if (shown.length === 0) return "";
  const rates = shown.map(({ rate }) => rate);
  const rateAxis = linearAxis(Math.max(...heightsOf(rates)), "puts a second", compact);
  const p99Axis = latencyAxis(heightsOf(shown.map(({ p99 }) => p99)), TAIL);
  const plots = shown.flatMap(({ result, rate, p99 }) => {
    const bands = (result.bands ?? []).map((at) => ({ from: at.fromMs / 1e3, to: at.toMs / 1e3 }));
    const common = { x: secondsAxis(rates), bands, mark: result.seconds, height: SMALL_HEIGHT };
    return [
      figure(`${rate.label}: rate`, svgPlot({ ...common, lines: [rate], y: rateAxis })),
      figure(`${p99.label}: latency`, svgPlot({ ...common, lines: [p99], y: p99Axis })),
    ];
  });
  return plots.join("");
}

const rateAt = (point: TimelinePoint): number => point.ratePerSecond;
const p99At = (point: TimelinePoint): number => Math.max(1, point.p99Us);

function over(timeline: readonly TimelinePoint[], of: typeof rateAt): Line["points"] {
  const group = Math.ceil(timeline.length / POINTS_MAX);
  const points: [x: number, y: number][] = [];
  for (let i = 0; i < timeline.length; i += group) {
    const part = timeline.slice(i, i + group);
    const sum = part.reduce((total, point) => total + of(point), 0);
    points.push([part[0]!.atMs / 1000, sum / part.length]);
  }
  return points;
}

function heightsOf(lines: readonly Line[]): number[] {
  return lines.flatMap(({ points }) => points.map(([, y]) => y));
}

function secondsAxis(lines: readonly Line[]): Axis {
  const last = Math.max(...lines.flatMap(({ points }) => points.map(([x]) => x)));
  return linearAxis(last, "seconds", compact);
}
