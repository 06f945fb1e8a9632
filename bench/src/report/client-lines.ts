import type { Comparison, ReportedWorkload } from "../compare/run-record.js";
import { cpuUsOf, type Figure, latencyOf } from "./figure-cells.js";
import { formatBytes, formatLatency, formatNumber } from "./format.js";

/** Under this heading every server gets the same load: rates say nothing there. */
export const STEADY = "At a steady rate";

/** The lines of a load that etcd's Go client made: the same ones for each of its rows. */
export function clientFigures({ workloads, runs }: Comparison): Figure[] {
  return workloads.flatMap((workload) => {
    const ofThis = runs.filter((run) => run.workload === workload.name);
    const figures = [...(workload.family === STEADY ? [] : pace(workload)), ...cost(workload)];
    // A part of a run, such as its events, knows neither processor time nor memory.
    return figures.filter(
      ({ of }) => ofThis.length === 0 || ofThis.some((run) => isKnown(of(run))),
    );
  });
}

function isKnown(value: number | undefined | null): boolean {
  return value !== undefined && value !== null && Number.isFinite(value);
}

function pace({ name }: ReportedWorkload): Figure[] {
  return [
    {
      label: `${name}: time`,
      workload: name,
      format: (s) => formatLatency(s * 1e6),
      of: ({ result }) => result.seconds,
    },
    {
      label: `${name}: rate`,
      workload: name,
      format: (rate) => `${formatNumber(rate)}/s`,
      isLessBetter: false,
      of: ({ result }) => result.ratePerSecond,
    },
  ];
}

function cost({ name }: ReportedWorkload): Figure[] {
  return [
    {
      label: `${name}: p50`,
      workload: name,
      format: formatLatency,
      of: latencyOf(({ p50Us }) => p50Us),
    },
    {
      label: `${name}: p99`,
      workload: name,
      format: formatLatency,
      of: latencyOf(({ p99Us }) => p99Us),
    },
    {
      label: `${name}: CPU time per call`,
      workload: name,
      format: formatLatency,
      of: cpuUsOf,
    },
    {
      label: `${name}: client: CPU time`,
      workload: name,
      format: formatLatency,
      of: (run) => cpuUsOf({ ...run, cpuSeconds: run.result.processesCpuSeconds }),
    },
    {
      label: `${name}: memory after it`,
      workload: name,
      format: formatBytes,
      of: ({ rssBytes }) => rssBytes,
    },
  ];
}
