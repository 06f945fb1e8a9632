import type { Comparison, RunRecord } from "../../compare/run-record.ts";
import type { StorePoint } from "../../compare/time/store-points.ts";
import type { UsagePoint } from "../../compare/usage/usage-points.ts";
import type { TimelinePoint } from "../../load/tally.ts";
import { escapeHtml, formatList } from "../format.ts";
import type { Summary } from "../summary.ts";
import { type Axis, bytesAxis, latencyAxis, linearAxis, logAxis, secondsAxis } from "./axis.ts";
import { figure, heightsOf, lineOf } from "./series.ts";
import { type Line, svgPlot } from "./svg-plot.ts";
import { compact } from "./words.ts";

/** Fewer samples than this have no curve; their median is said beside the bar. */
export const CURVE_SAMPLES_MIN = 100;
/** Server usage is sampled twice a second; fewer points than this show no trend. */
const USAGE_POINTS_MIN = 8;
/** The store is sampled once a second at most. */
const STORE_POINTS_MIN = 4;
/** More points than this are drawn in groups, or a line turns into an area. */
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
    return (
      drawn(latencyCurve()) +
      BANDS_NOTE +
      grid(disturbedPlots(report, summaries), " pairs") +
      storePlots(report, summaries)
    );
  }
  const unit = summaries[0]!.unit === "events" ? "puts" : "requests";
  return (
    drawn(latencyCurve(), isSteady ? LATENCY_OVER_TIME : rateOverTime(unit)) +
    drawn(
      usage("CPU cores that the server keeps busy", "processors", (point) => point.processors),
      usage("Resident memory of the server", "MiB", (point) => point.rssBytes / 2 ** 20),
    ) +
    storePlots(report, summaries)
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
  const { x = timeAxisOf(lines) } = plot;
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
  points: ({ result }) => p99OverTime(result.timeline),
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
      p99: lineOf(report, target, p99OverTime(result.timeline)),
    }));
  if (shown.length === 0) return "";
  const rates = shown.map(({ rate }) => rate);
  const rateAxis = linearAxis(Math.max(...heightsOf(rates)), "puts a second", compact);
  const p99Axis = latencyAxis(heightsOf(shown.map(({ p99 }) => p99)), TAIL);
  const plots = shown.flatMap(({ result, rate, p99 }) => {
    const bands = (result.bands ?? []).map((at) => ({ from: at.fromMs / 1e3, to: at.toMs / 1e3 }));
    const common = { x: timeAxisOf(rates), bands, mark: result.seconds, height: SMALL_HEIGHT };
    return [
      figure(`${rate.label}: rate`, svgPlot({ ...common, lines: [rate], y: rateAxis })),
      figure(`${p99.label}: latency`, svgPlot({ ...common, lines: [p99], y: p99Axis })),
    ];
  });
  return plots.join("");
}

/** For each target the store's size, the engine's lag and the p99, with its compactions as bands. */
function storePlots(report: Comparison, summaries: readonly Summary[]): string {
  const shown = summaries.flatMap(({ target, typical: { store = [], result } }) => {
    if (store.length < STORE_POINTS_MIN) return [];
    const line = (of: (point: StorePoint) => number | undefined) => {
      const known = store.filter((point) => of(point) !== undefined);
      return lineOf(
        report,
        target,
        known.map((point) => [point.atMs / 1000, of(point)!]),
      );
    };
    const bands = store.flatMap(({ atMs, isCompacting }, i) =>
      isCompacting ? [{ from: (store[i - 1]?.atMs ?? 0) / 1000, to: atMs / 1000 }] : [],
    );
    const p99 = lineOf(report, target, p99OverTime(result.timeline));
    return [{ bands, lines: [line((at) => at.sizeBytes), line((at) => at.lagRevisions), p99] }];
  });
  if (shown.length === 0) return "";
  const heights = (i: number) => heightsOf(shown.map(({ lines }) => lines[i]!));
  const kinds = [
    { caption: "size on disk", y: bytesAxis(heights(0), "the store, without the WAL") },
    { caption: "engine lag", y: linearAxis(Math.max(4, ...heights(1)), "revisions", compact) },
    { caption: "latency", y: latencyAxis(heights(2).length > 0 ? heights(2) : [1], TAIL) },
  ];
  const x = timeAxisOf(shown.flatMap(({ lines }) => lines));
  const rows = shown.map(({ bands, lines }) =>
    kinds.map(({ caption, y }, i) => {
      const line = lines[i]!;
      const plot = svgPlot({ lines: [line], x, y, bands, height: SMALL_HEIGHT });
      const content = line.points.length > 0 ? plot : `<p class="dim">Not reported.</p>`;
      return figure(`${line.label}: ${caption}`, content);
    }),
  );
  const note = `<p class="dim">Below, the bands show when a compaction was running.</p>`;
  const hasBands = shown.some(({ bands }) => bands.length > 0);
  return (hasBands ? note : "") + rows.map((figures) => grid(figures.join(""))).join("");
}

const rateAt = (part: readonly TimelinePoint[]): number =>
  part.reduce((sum, point) => sum + point.ratePerSecond, 0) / part.length;

/** A group of points is drawn as its worst, since a mean would hide a stall. */
function p99OverTime(timeline: readonly TimelinePoint[]): Line["points"] {
  const worst = (part: readonly TimelinePoint[]) => Math.max(...part.map(({ p99Us }) => p99Us));
  return over(timeline, worst).filter(([, us]) => us > 0);
}

function over(timeline: readonly TimelinePoint[], of: typeof rateAt): Line["points"] {
  const group = Math.ceil(timeline.length / POINTS_MAX);
  const points: [x: number, y: number][] = [];
  for (let i = 0; i < timeline.length; i += group) {
    const part = timeline.slice(i, i + group);
    points.push([part[0]!.atMs / 1000, of(part)]);
  }
  return points;
}

function timeAxisOf(lines: readonly Line[]): Axis {
  return secondsAxis(Math.max(...lines.flatMap(({ points }) => points.map(([x]) => x))));
}
