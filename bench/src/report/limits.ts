import type { Comparison, RunRecord } from "../compare/run-record.ts";
import type { Operations, ThreadShares, TimeSpent } from "../compare/time/time-spent.ts";
import { formatLatency, formatPercent, shortName } from "./format.ts";
import { type Summary, summariesOf } from "./summary.ts";
import { tableLines, wrap } from "./terminal.ts";

/** The limits, and then their details. `limitOf` has the rules. */
const MEANINGS: Readonly<Record<string, string>> = {
  engine: "the engine's gets or commits held the load back",
  wal: "WAL syncs took half of the time, beyond the event loop's share",
  "event-loop": "the member's event loop had almost no time to spare",
  generator: "the bench's load generator had almost no time to spare, so the server may be faster",
  none: "no single cause shows",
  busy: "that thread mostly ran",
  starved: "that thread mostly waited for a core",
  late: "its timers were this late",
  prefetches: "calls waited for records from the disk",
  "kept up": "the server sustained the given rate",
  stalls: "the server sustained the given rate, with a p99 above a second",
  "too short": "the run was too short to tell",
};

/** Explains the words of the column "limited by" that these summaries have; "" without any. */
export function limitsLegend(summaries: readonly Summary[]): string {
  const runs = summaries.flatMap((summary) => limitingRun(summary) ?? []);
  const words = runs.flatMap(({ limitedBy, limitDetail }) => [limitedBy, limitDetail]);
  const meanings = Object.entries(MEANINGS).filter(([word]) => words.includes(word));
  if (meanings.length === 0) return "";
  return `Under "limited by", ${meanings.map(([word, text]) => `"${word}" means that ${text}`).join("; ")}.`;
}

/** Explains the other columns of the same table. */
export const SHARES_LEGEND =
  "Percentages are shares of the run's time, and overlap. 40+55 means that a thread ran for 40 % " +
  "and waited for a core for 55 %. WAL syncs include their wait for the event loop. Lag is how " +
  "long the engine still committed after the last response. 3/5 means three of five rounds.";

type Column = readonly [head: string, cell: (time: TimeSpent) => string];

const COLUMNS: readonly Column[] = [
  ["cores", ({ cores }) => cores?.toFixed(1) ?? "-"],
  ["loop", ({ eventLoop }) => thread(eventLoop)],
  ["WAL", ({ walSyncs }) => formatPercent(walSyncs?.share)],
  ["commits", ({ commits }) => formatPercent(commits?.share)],
  ["gets", ({ getShare }) => formatPercent(getShare)],
  ["throttled", ({ throttledShare }) => formatPercent(throttledShare)],
  ["lag", ({ lagSeconds }) => (lagSeconds === undefined ? "-" : `${lagSeconds.toFixed(2)} s`)],
  ["generator", ({ generator }) => thread(generator)],
];

/** The figures behind the limits for which the line has no column. */
const EVIDENCE: Readonly<Record<string, Column[1]>> = {
  late: ({ eventLoopDelayMs = Number.NaN }) => formatLatency(1000 * eventLoopDelayMs),
  prefetches: ({ getQueueShare }) => formatPercent(getQueueShare),
};

const FURTHER_COLUMNS: readonly Column[] = [
  ["WAL syncs", ({ walSyncs }) => operations(walSyncs)],
  ["engine commits", ({ commits }) => operations(commits)],
  ["event loop delay", EVIDENCE.late!],
  ["latency in the queue of gets", EVIDENCE.prefetches!],
  ["member", ({ member }) => member ?? "-"],
];

/** For a terminal: under each workload a line for each server. Empty for a report without limits. */
export function limitsOnScreen(report: Comparison, width: number | undefined): string[] {
  const rows = report.workloads.flatMap(({ name }) => {
    const lines = rowsOf(summariesOf(report, name), COLUMNS);
    return lines.length === 0 ? [] : [[name], ...lines.map(([a, ...b]) => [`  ${a}`, ...b])];
  });
  if (rows.length === 0) return [];
  const table = tableLines([["", ...headsOf(COLUMNS)], ...rows], width);
  const all = report.workloads.flatMap(({ name }) => summariesOf(report, name));
  const legends = [limitsLegend(all), SHARES_LEGEND].map((text) => wrap(text, { width }));
  return [["", "What limited each run:", ...table, ...legends].join("\n")];
}

/** For the page: the terminal's lines, and further figures. Empty if no run has a limit. */
export function limitsTables(summaries: readonly Summary[]): string[][][] {
  const times = summaries.flatMap((summary) => limitingRun(summary)?.timeSpent ?? []);
  if (times.length === 0) return [];
  return [COLUMNS, FURTHER_COLUMNS].map((all) => {
    const columns = all.filter(([, cell]) => times.some((time) => cell(time) !== "-"));
    return [["server", ...headsOf(columns)], ...rowsOf(summaries, columns)];
  });
}

/** A run with the limit that most rounds had, if possible the typical one. */
export function limitingRun({
  runs,
  typical,
}: Pick<Summary, "runs" | "typical">): RunRecord | undefined {
  const judged = [typical, ...runs].filter(({ timeSpent }) => timeSpent !== undefined);
  return judged.toSorted((a, b) => roundsLike(b, runs) - roundsLike(a, runs))[0];
}

function roundsLike(run: RunRecord, runs: readonly RunRecord[]): number {
  return runs.filter(({ limitedBy }) => limitedBy === run.limitedBy).length;
}

function headsOf(columns: readonly Column[]): string[] {
  return ["limited by", ...columns.map(([head]) => head)];
}

function rowsOf(summaries: readonly Summary[], columns: readonly Column[]): string[][] {
  return summaries.flatMap((summary) => {
    const run = limitingRun(summary);
    if (run === undefined) return [];
    const [alike, all] = [roundsLike(run, summary.runs), summary.runs.length];
    const words = [run.limitDetail, EVIDENCE[run.limitDetail ?? ""]?.(run.timeSpent!)];
    const detail = run.limitDetail === undefined ? "" : `: ${words.join(" ").trim()}`;
    const limit = `${run.limitedBy}${detail}${alike < all ? ` ${alike}/${all}` : ""}`;
    return [[shortName(summary.target), limit, ...columns.map(([, cell]) => cell(run.timeSpent!))]];
  });
}

function thread(shares: ThreadShares | undefined): string {
  if (shares === undefined) return "-";
  return `${Math.round(100 * shares.running)}+${Math.round(100 * shares.starved)}`;
}

function operations(all: Operations | undefined): string {
  if (all === undefined || all.count === 0) return "-";
  return `${all.count.toLocaleString("en-US")} of ${formatLatency(1000 * all.meanMs)}`;
}
