import type { Comparison, RunRecord } from "../compare/run-record.js";
import { type Figure, figureLine } from "../report/figure-cells.js";
import type { DetailedLine } from "../report/figure-screen.js";
import { formatBytes, formatLatency, formatNumber } from "../report/format.js";
import { rateOf } from "../report/summary.js";

/** The steps of a round, in their order: the workloads of the JSON report, with their titles. */
export const ENGINE_STEPS = {
  "commit-many": "full commits into a new store",
  get: "gets of random revisions",
  scan: "scans of all revisions",
  "get-beside-commits": "gets of random revisions beside paced commits",
  reopen: "opening the store and scanning it, as at a restart",
  "commit-one": "commits of one record, one at a time",
  delete: "deletion of three revisions in four, as in a compaction",
  defragment: "defragmentation after that deletion",
} as const;

export type EngineStep = keyof typeof ENGINE_STEPS;

const RATE = { of: rateOf, format: formatNumber, isLessBetter: false };
const TIME = { of: ({ result }: RunRecord) => result.seconds * 1e6, format: formatLatency };
const DISK = { of: ({ storeBytes }: RunRecord) => storeBytes, format: formatBytes };
const WRITTEN = { of: (run: RunRecord) => run.writeAmplification, format: formatNumber };

const ROWS: readonly (Figure & { readonly workload: EngineStep; readonly detail: string })[] = [
  { label: "commits of one", detail: "commits/s", workload: "commit-one", ...RATE },
  { label: "commits of many", detail: "records/s", workload: "commit-many", ...RATE },
  { label: "random reads", detail: "gets/s", workload: "get", ...RATE },
  { label: "reads beside commits", detail: "gets/s", workload: "get-beside-commits", ...RATE },
  { label: "scans", detail: "records/s", workload: "scan", ...RATE },
  { label: "deletion", detail: "records/s", workload: "delete", ...RATE },
  { label: "defragmentation", detail: "after deletion", workload: "defragment", ...TIME },
  { label: "reopening", detail: "with a full scan", workload: "reopen", ...TIME },
  { label: "disk", detail: "filled", workload: "reopen", ...DISK },
  { label: "disk", detail: "defragmented", workload: "defragment", ...DISK },
  { label: "bytes written", detail: "per byte committed", workload: "reopen", ...WRITTEN },
];

/** The table of a report of `engines`, without the rows that no engine has a figure for. */
export function enginesLines(report: Comparison): DetailedLine[] {
  return ROWS.map((row) => ({ ...figureLine(report, row), detail: row.detail })).filter(
    ({ cells }) => cells.some(({ text }) => text !== "-"),
  );
}

/** The same rows for a table that has no line for the details. */
export function labelledLines(report: Comparison): DetailedLine[] {
  return enginesLines(report).map((line) => ({ ...line, label: `${line.label}, ${line.detail}` }));
}

/** What was measured, in one sentence. */
export function enginesHeading({ options }: Comparison): string {
  const { keys, valueBytes, incompressibleShare, rounds } = options;
  const records = `${keys?.toLocaleString("en-US")} records of ${valueBytes} bytes`;
  const repeated = rounds === 1 ? "one round" : `${rounds} rounds`;
  return `The engines alone: ${records}, entropy ${incompressibleShare}; ${repeated}.`;
}
