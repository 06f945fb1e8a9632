import type { EngineCounters } from "@kvorum/backends";
import type { MetricFamily } from "./metric-family.ts";

/** Each engine has counters of its own, so their names are a label and not part of the metric's. */
export function engineFamilies(counters: () => EngineCounters | undefined): MetricFamily[] {
  const samples = (type: "counter" | "gauge") => () =>
    Object.entries(counters() ?? {})
      .filter(([name]) => name.endsWith("_total") === (type === "counter"))
      // One value that is no number would make Prometheus reject the whole page.
      .filter(([, value]) => Number.isFinite(value))
      .map(([name, value]) => ({ labels: { name }, value }));
  return [
    {
      name: "kvorum_engine_activity_total",
      help: "The storage engine's own running totals since its store was opened, such as cache hits.",
      type: "counter",
      samples: samples("counter"),
    },
    {
      name: "kvorum_engine_state",
      help: "The storage engine's own figures of its state, such as free pages or files in a level.",
      type: "gauge",
      samples: samples("gauge"),
    },
  ];
}
