import { useMemo } from "preact/hooks";
import type { Durations, Sample, SamplesResponse } from "../host-api.ts";
import { bytesText, durationText, rateText } from "../parts/number-text.ts";
import { OldMark } from "../parts/read-at.tsx";
import { usePolledResponse } from "../parts/use-response.ts";
import { useShell } from "../shell.ts";
import { type MemberCurve, mergeSamples, plotRows } from "./member-curves.ts";
import { Plot } from "./plot.tsx";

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

/** The host's interval between two samples. */
const EVERY_MS = 5_000;

/** The last minutes' metrics: one plot per metric, with all members in it. */
export function Plots() {
  const { gateway } = useShell();
  const ask = useMemo(() => {
    let curves: readonly MemberCurve[] = [];
    return async (signal: AbortSignal) => {
      const known = curves.map(({ samples }) => samples.at(-1)?.timeMs ?? 0);
      // A member that was away may have fewer than the others.
      const path = `samples?after=${known.length === 0 ? 0 : Math.min(...known)}`;
      const response = await gateway.host<SamplesResponse>(path, { signal, isPolling: true });
      curves = mergeSamples(curves, response);
      return { curves, intervalMs: response.intervalMs };
    };
  }, [gateway]);
  // The host takes samples only while somebody asks for them.
  const [result] = usePolledResponse(ask, { everyMs: EVERY_MS, whileHidden: true });
  const { value, error, isOld } = result.value;
  if (value === undefined || value.curves.every(({ samples }) => samples.length < 2)) {
    if (error !== undefined) return <p class="note">The metrics can't be read: {error.message}</p>;
    return <p class="empty">The first metrics come in a few seconds.</p>;
  }
  return (
    <>
      <OldMark {...result.value} />
      <div class="plots">
        {METRICS.map((metric) => (
          <MetricPlot key={metric.title} metric={metric} isOld={isOld} {...value} />
        ))}
      </div>
    </>
  );
}

function MetricPlot(props: {
  readonly metric: Metric;
  readonly curves: readonly MemberCurve[];
  readonly intervalMs: number;
  readonly isOld: boolean;
}) {
  const { metric, curves, intervalMs, isOld } = props;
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
        {curves.map(({ id, name, engine, current }, i) => {
          const value = isOld || current === undefined ? null : metric.valueIn(current);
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
