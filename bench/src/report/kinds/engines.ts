import type { Comparison } from "../../compare/run-record.ts";
import { provenance, ratioNote } from "../conditions.ts";
import { counterParts } from "../counters.ts";
import { figureLine, hasValues } from "../figure-cells.ts";
import { type DetailedLine, figureScreen, withDetails } from "../figure-screen.ts";
import { escapeHtml, formatNumber, formatWhole } from "../format.ts";
import { heatMaps, heatTables } from "../heat-maps.ts";
import { figureTable } from "../html/figure-table.ts";
import { heatMapParts } from "../html/heat-map.ts";
import type { Part } from "../html/parts.ts";
import { legend } from "../html/series.ts";
import { settingPlots } from "../html/setting-plots.ts";
import { drawPlot, rateOverTime } from "../html/workload-plots.ts";
import type { Kind } from "../kind.ts";
import { markdownTable } from "../markdown.ts";
import * as q from "../quantities.ts";
import { summariesOf } from "../summary.ts";
import { wrap } from "../terminal.ts";

/** The report of `engines`. */
export const ENGINES: Kind = {
  title: "Kvorum: the engines alone",
  method: {
    setup:
      "No server ran: behind a member's cache and write buffer, engines differ less than here.",
    order: "one engine ran after the other",
    hasWhiskers: false,
  },
  criteria: () => ({
    name: "rate",
    speed: FIGURES.filter(({ of }) => of === q.RATE.of),
    costs: {
      disk: FIGURES.filter(({ of }) => of === q.STORE.of),
      "bytes written": FIGURES.filter(({ of }) => of === q.WRITTEN.of),
    },
  }),
  screen: (report, width) => [
    `${wrap(heading(report), { width })}\n\n${figureScreen(report, linesOf(report), { width })}`,
    ...heatTables(
      heatMaps(
        report,
        FIGURES.filter(({ of }) => of === q.RATE.of),
      ),
      width,
    ),
  ],
  markdown: (report) => [
    `**${heading(report)}** ${ratioNote(report)} ${provenance(report, { isShared: false })}`,
    markdownTable(report, withDetails(linesOf(report))),
  ],
  html(report) {
    const table = figureTable(report, withDetails(linesOf(report)));
    const content = `<p>${escapeHtml(heading(report))}</p>${table}`;
    return [
      { heading: "Results", content },
      ...heatMapParts(heatMaps(report, FIGURES)),
      ...settingPlots(report, FIGURES),
      ...steadyState(report),
      ...counterParts(report),
    ];
  },
};

const FINE_CPU = { ...q.CPU, format: (us: number) => `${formatNumber(us)} us` };

const ROWS: readonly (readonly [step: string, label: string, detail: string, q.Quantity])[] = [
  ["commit-one", "commits of one", "commits/s", q.BARE_RATE],
  ["commit-many", "commits of many", "records/s", q.BARE_RATE],
  ["get", "random reads", "gets/s", q.BARE_RATE],
  ["get-beside-commits", "reads beside commits", "gets/s", q.BARE_RATE],
  ["scan", "scans", "records/s", q.BARE_RATE],
  ["delete", "deletion", "records/s", q.BARE_RATE],
  ["defragment", "defragmentation", "after deletion", q.TIME],
  ["reopen", "reopening", "with a full scan", q.TIME],
  ["reopen", "disk", "filled", q.STORE],
  ["defragment", "disk", "defragmented", q.STORE],
  ["reopen", "bytes written", "per byte committed", q.WRITTEN],
  ["commit-one", "p99 of commits", "one record", q.P99],
  ["get", "p99 of reads", "from memory", q.P99],
  ["commit-many", "CPU time", "per record committed", FINE_CPU],
  ["get-cold", "cold reads", "gets/s", { ...q.COLD.rate, format: formatNumber }],
  ["get-cold", "p99 of cold reads", "from the disk", q.COLD.p99],
  ["get-cold", "bytes read", "per cold read", q.COLD.readBytes],
  ["steady", "steady state", "overwrites/s", q.BARE_RATE],
  ["steady", "worst stall", "longest commit", q.LONGEST],
  ["steady", "write amplification", "per byte overwritten", q.WRITTEN],
  ["steady", "space amplification", "at the end", q.number("spaceAmplification")],
  ["steady", "space amplification", "at its peak", q.number("peakSpaceAmplification")],
  ["steady", "CPU time", "per overwrite", FINE_CPU],
  ["steady", "peak memory", "in steady state", q.PEAK_MEMORY],
];

const FIGURES = ROWS.map(([workload, label, detail, quantity]) => ({
  workload,
  label: `${label}, ${detail}`,
  ...quantity,
}));

/** Without the rows that no engine has a figure for. */
function linesOf(report: Comparison): DetailedLine[] {
  return ROWS.map(([workload, label, detail, quantity]) => ({
    ...figureLine(report, { workload, label, ...quantity }),
    detail,
  })).filter(hasValues);
}

function steadyState(report: Comparison): Part[] {
  const summaries = summariesOf(report, "steady");
  if (summaries.length === 0) return [];
  const note =
    "Every engine makes the same overwrites and compactions, and more if --seconds leaves time. Each " +
    "level is a compaction with the overwrites before it. At the end the rate is zero until the " +
    "engine's background work has ended and the store is closed; the table counts that time.";
  const rate = rateOverTime("overwrites");
  const each = summaries.map((one) => drawPlot(report, [one], { ...rate, caption: one.target }));
  const names = legend(
    report,
    summaries.map(({ target }) => target),
  );
  const plots = `${drawPlot(report, summaries, rate)}${names}<div class="plots">${each.join("")}</div>`;
  return [{ heading: "Steady state", content: `<p class="dim">${note}</p>${plots}` }];
}

/** What was measured, in one sentence. */
function heading({ options }: Comparison): string {
  const { keys, valueBytes, incompressibleShare, distribution, rounds } = options;
  const records = `${formatWhole(keys)} records of ${valueBytes} bytes`;
  const repeated = rounds === 1 ? "one round" : `${rounds} rounds`;
  const chosen = distribution === undefined ? "" : `, ${distribution}`;
  return `The engines alone: ${records}, entropy ${incompressibleShare}${chosen}; ${repeated}.`;
}
