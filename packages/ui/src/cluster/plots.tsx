import { useMemo } from "preact/hooks";
import type { Durations, Sample } from "../host-api.js";
import { bytesText, durationText, rateText } from "../parts/number-text.js";
import { type MemberCurve, plotRows } from "./member-curves.js";
import { Plot } from "./plot.js";

interface Metric {
  readonly title: string;
  readonly valueIn: (sample: Sample) => number | null;
  readonly textOf: (value: number) => string;
}

const p99 = (durations: Durations | null) => durations?.p99Ms ?? null;

const METRICS: readonly Metric[] = [
  {
    title: "Requests",
    valueIn: (s) => s.putsPerSecond + s.deletesPerSecond + s.rangesPerSecond + s.txnsPerSecond,
    textOf: rateText,
  },
  { title: "Request latency, p99", valueIn: (s) => p99(s.requests), textOf: durationText },
  { title: "Log sync, p99", valueIn: (s) => p99(s.logSyncs), textOf: durationText },
  {
    title: "Engine commit, p99",
    valueIn: (s) => p99(s.commits),
    textOf: durationText,
  },
  { title: "Memory", valueIn: (s) => s.memoryBytes, textOf: bytesText },
  { title: "Database size", valueIn: (s) => s.sizeBytes, textOf: bytesText },
];

const COLOURS = ["curve-1", "curve-2", "curve-3", "curve-4", "curve-5"];

/** The last minutes' metrics: one plot per metric, with all members in it. */
export function Plots(props: {
  readonly curves: readonly MemberCurve[];
  readonly intervalMs: number;
}) {
  const { curves, intervalMs } = props;
  if (curves.every(({ samples }) => samples.length < 2)) {
    return <p class="empty">The first metrics come in a few seconds.</p>;
  }
  return (
    <div class="plots">
      {METRICS.map((metric) => (
        <MetricPlot key={metric.title} metric={metric} curves={curves} intervalMs={intervalMs} />
      ))}
    </div>
  );
}

function MetricPlot(props: {
  readonly metric: Metric;
  readonly curves: readonly MemberCurve[];
  readonly intervalMs: number;
}) {
  const { metric, curves, intervalMs } = props;
  const rows = useMemo(
    () => plotRows(curves, intervalMs, metric.valueIn),
    [curves, intervalMs, metric],
  );
  const colours = useMemo(
    () => curves.map((_, i) => COLOURS[i % COLOURS.length]!),
    [curves.length],
  );
  return (
    <figure>
      <figcaption>{metric.title}</figcaption>
      <ul class="legend">
        {curves.map(({ id, name, engine, samples }, i) => {
          const newest = samples.at(-1);
          const value = newest === undefined ? null : metric.valueIn(newest);
          return (
            <li key={id}>
              <span class="dot" style={{ background: `var(--${colours[i]})` }} />
              {name === engine || engine === null ? name : `${name} (${engine})`}{" "}
              <strong>{value === null ? "–" : metric.textOf(value)}</strong>
            </li>
          );
        })}
      </ul>
      <Plot rows={rows} colours={colours} textOf={metric.textOf} />
    </figure>
  );
}
