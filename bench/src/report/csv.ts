import type { Comparison } from "../compare/run-record.ts";
import type { Ratio } from "../statistics/paired-ratio.ts";
import { limitingRun } from "./limits.ts";
import * as q from "./quantities.ts";
import { medianOf, summariesOf } from "./summary.ts";

const MEDIANS: Readonly<Record<string, q.Quantity>> = {
  ratePerSecond: q.RATE,
  measuredSeconds: q.number((run) => run.result.seconds),
  p50Us: q.P50,
  p99Us: q.P99,
  p999Us: q.P999,
  maxUs: q.LONGEST,
  cpuEachUs: q.CPU,
  clientCpuSeconds: q.GENERATOR_CPU,
  rssBytes: q.RSS,
  peakMemoryBytes: q.PEAK_MEMORY,
  storeBytes: q.STORE,
  diskBytes: q.DISK,
  writeAmplification: q.WRITTEN,
  storeGrowthPerBytePut: q.GROWTH,
};

/** Any report as CSV: a row for each workload and server. A cell is empty if it wasn't measured. */
export function renderCsv(report: Comparison): string {
  const { baseline } = report;
  const speedOf = (workload: string, target: string) =>
    baseline?.changes.find((one) => one.workload === workload && one.target === target)?.speed;
  const records = report.workloads.flatMap(({ name, point }) =>
    summariesOf(report, name).map(({ target, unit, runs, ratio, errors, figures, typical }) => ({
      workload: (point?.outer ?? point)?.curve ?? name,
      ...(point?.outer && { [point.outer.axis]: point.outer.value }),
      ...(point && { [point.axis]: point.value }),
      server: target,
      rounds: runs.length,
      errors,
      unit,
      ...ratioCells("ratio", ratio),
      ...(baseline && ratioCells("change", speedOf(name, target))),
      ...Object.fromEntries(Object.entries(MEDIANS).map(([key, of]) => [key, medianOf(runs, of)])),
      limitedBy: limitingRun({ runs, typical })?.limitedBy,
      ...figures,
    })),
  );
  const heads = [...new Set(records.flatMap(Object.keys))];
  const rows = records.map((record) => heads.map((head) => Reflect.get(record, head)));
  return [heads, ...rows].map((cells) => `${cells.map(cellOf).join(",")}\n`).join("");
}

function ratioCells(name: string, ratio: Ratio | undefined) {
  const { low, high } = ratio?.interval ?? {};
  return { [name]: ratio?.value, [`${name}Low`]: low, [`${name}High`]: high };
}

function cellOf(value: unknown): string {
  if (typeof value === "string") {
    // A spreadsheet would run a name such as "=A1" as a formula.
    const text = value.replace(/^[=+@-]/, "'$&");
    return /[",\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
  }
  return Number.isFinite(value) ? String(Number(Number(value).toFixed(4))) : "";
}
