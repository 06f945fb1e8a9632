import { type Comparison, isFill } from "../../compare/run-record.ts";
import { isOpenLoop, provenance, ratioNote, referenceName, roundsRun } from "../conditions.ts";
import { engineSummary } from "../engine-summary.ts";
import { type Figure, type FigureRow, figureLine, figuresOf, hasValues } from "../figure-cells.ts";
import { formatPercent, formatWhole } from "../format.ts";
import { heatMaps, heatTables, sweptFigures } from "../heat-maps.ts";
import { glance } from "../html/glance.ts";
import { heatMapParts } from "../html/heat-map.ts";
import { settingPlots } from "../html/setting-plots.ts";
import { DISK_PLOTS, sweepPlots } from "../html/sweep-plots.ts";
import { workloadSections } from "../html/workload-section.ts";
import type { Kind } from "../kind.ts";
import { behindText, markdownTable, roundsText } from "../markdown.ts";
import {
  CPU,
  P50,
  P99,
  RATE as PER_SECOND,
  type Quantity,
  BARE_RATE as RATE,
  RSS,
  STORE,
  WRITTEN,
} from "../quantities.ts";
import { hitRatios } from "../summary.ts";
import { fullTable, renderTable } from "../table.ts";
import { wrap } from "../terminal.ts";

/** The report of `compare`. The manual gets only the rows that are listed below. */
export const COMPARE: Kind = {
  title: "Kvorum: engines side by side",
  criteria(report) {
    const each = (rows: typeof report.workloads, quantity: Quantity): Figure[] =>
      figuresOf(rows.map(({ name }) => [name, name, quantity]));
    const loads = report.workloads.filter(({ name }) => !isFill(name));
    // Only after the fill do all stores hold the same data.
    const fills = report.workloads.filter(({ name }) => isFill(name));
    return {
      // In an open loop every server gets the same rate.
      name: isOpenLoop(report) ? "the inverse of the p99" : "rate",
      speed: each(loads, isOpenLoop(report) ? P99 : RATE),
      costs: {
        "CPU time": each(loads, CPU),
        disk: each(fills, STORE),
        "bytes written": each(report.workloads, WRITTEN),
      },
    };
  },
  screen: (report, width) => [
    engineSummary(report, width)
      .map((text) => `${text}\n`)
      .join(""),
    renderTable(report, width),
    wrap(ratioNote(report), { width }),
    ...heatTables(
      heatMaps(report, sweptFigures(report, isOpenLoop(report) ? { p99: P99 } : { rate: RATE })),
      width,
    ),
  ],
  fullTable,
  markdown(report, above) {
    if (isOpenLoop(report)) {
      const rate = formatWhole(/[\d.]+/.exec(String(report.options.loop)));
      const opening = `Latency at ${rate} requests a second, in an open loop`;
      return section(report, { opening, figures: LATENCIES, above });
    }
    return Object.entries({
      "Requests (or events) a second of one member": ONE_MEMBER,
      "Three members on that machine, all beside the load generator": THREE_MEMBERS,
    })
      .filter(([, rows]) =>
        rows.some((row) => report.runs.some((r) => r.workload === row.workload)),
      )
      .flatMap(([opening, figures], at) =>
        section(report, { opening, figures, above: at === 0 ? above : report }),
      );
  },
  html(report) {
    const fillLast = report.workloads.toSorted(
      (a, b) => Number(isFill(a.name)) - Number(isFill(b.name)),
    );
    const figures = fillLast.flatMap(({ name }) =>
      figuresOf([
        [name, `${name}: rate`, PER_SECOND],
        [name, `${name}: p99`, P99],
        [name, `${name}: server CPU each`, CPU],
        ...DISK_PLOTS.map(([label, quantity]): FigureRow => [name, `${name}: ${label}`, quantity]),
      ]),
    );
    const sweeps = [...sweepPlots(report), ...settingPlots(report, figures)];
    const maps = heatMaps(
      report,
      sweptFigures(report, {
        rate: PER_SECOND,
        p99: P99,
        "server CPU each": CPU,
        ...Object.fromEntries(DISK_PLOTS),
      }),
    );
    return [...heatMapParts(maps), ...sweeps, glance(report), ...workloadSections(report)];
  },
  chart: {
    title: "Synthetic loads",
    figures: figuresOf([
      ["put", "put", PER_SECOND],
      ["range", "cached read", PER_SECOND],
      ["range-uncached", "engine read", PER_SECOND],
      ["put-alone", "put, one client", PER_SECOND],
    ]),
  },
};

const ONE_MEMBER = figuresOf([
  ["put", "put", RATE],
  ["range", "cached read of one key", RATE],
  ["range-uncached", "engine read of one key", RATE],
  ["range-serializable", "cached read, serializable", RATE],
  ["mixed", "20 % put, 80 % cached read", RATE],
  ["txn-put", "txn: compare and put", RATE],
  ["put-alone", "one client: put", RATE],
  ["range-alone", "one client: cached read", RATE],
  ["range-100k", "range of 100,000 keys", RATE],
  ["watch-1k", "watch: 1,000 watchers, 100 streams", RATE],
  ["watch-10k", "watch: 10,000 watchers, 10 streams", RATE],
  ["watch-10k", "answer of a put that 10,000 watch, p50", P50],
  ["kubernetes", "Kubernetes-like mix", RATE],
  ...[..."abcdef"].map((x): FigureRow => [`ycsb-${x}`, `YCSB ${x.toUpperCase()}`, RATE]),
  ["put", "server CPU of a put", CPU],
  ["put", "resident memory after puts", RSS],
]);

const THREE_MEMBERS = figuresOf([
  ["put@3-leader", "put at the leader", RATE],
  ["put@3-follower", "put at a follower", RATE],
  ["range@3-leader", "cached read at the leader", RATE],
  ["range@3-follower", "cached read at a follower", RATE],
  ["range-uncached@3-leader", "engine read at the leader", RATE],
  ["range-uncached@3-follower", "engine read at a follower", RATE],
  ["mixed@3-leader", "20 % put, 80 % cached read at the leader", RATE],
  ["txn-put@3-leader", "txn: compare and put at the leader", RATE],
  ["put-alone@3-leader", "one client: put at the leader", RATE],
  ["watch-1k@3-leader", "watch: 1,000 watchers at the leader", RATE],
  ["put@3-leader", "CPU of all members for a put", CPU],
  ["put@3-leader", "resident memory of all members after puts", RSS],
]);

/** The rows of a run with `--rate`. A closed loop has none, since its latency is mostly queueing. */
const LATENCIES = Object.entries({
  put: "put",
  range: "cached read of one key",
  "range-uncached": "engine read of one key",
  "put@3-leader": "put at the leader of three members",
}).flatMap(([workload, label]) => [
  { workload, label: `${label}, p50`, ...P50 },
  { workload, label: `${label}, p99`, ...P99 },
]);

interface Section {
  readonly opening: string;
  readonly figures: readonly Figure[];
  /** The report of the table before this one. */
  readonly above: Comparison | undefined;
}

/** A table with its caption, which refers to the caption above if the conditions are the same. */
function section(report: Comparison, { opening, figures, above }: Section): string[] {
  const { secondsPerRun, keys } = report.options;
  const lines = figures
    .map((figure) => figureLine(report, { ...figure, label: withHitRatio(report, figure) }))
    .filter(hasValues);
  const isAsAbove =
    above !== undefined &&
    conditions(above) === conditions(report) &&
    referenceName(above) === referenceName(report) &&
    Math.min(roundsRun(above), roundsRun(report)) > 1;
  return [
    `${opening}. ${roundsText(report)}, ${secondsPerRun} s each, on ${formatWhole(keys)} keys. ` +
      (isAsAbove ? "Otherwise as above." : `${conditions(report)} ${ratioNote(report)}`),
    markdownTable(report, lines, "work"),
    ...behindText(lines),
  ];
}

function conditions(report: Comparison): string {
  const { transport, keyBytes, valueBytes, connections, streamsPerConnection } = report.options;
  return (
    `The load has ${keyBytes}-byte keys, ${valueBytes}-byte values, and ${connections} ` +
    `${transport === "TLS" ? "TLS " : ""}connections with ${streamsPerConnection} streams each. ` +
    provenance(report)
  );
}

/** The label of a rate, with the engines' cache hit ratios where they were measured. */
function withHitRatio(report: Comparison, { label, workload, isLessBetter }: Figure): string {
  const ratios = hitRatios(report, workload);
  if (ratios.length === 0 || isLessBetter !== false) return label;
  const bounds = new Set([Math.min(...ratios), Math.max(...ratios)].map(formatPercent));
  return `${label} (${[...bounds].join(" to ")} cache hits)`;
}
