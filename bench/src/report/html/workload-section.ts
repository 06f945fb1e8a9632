import { type Comparison, type ReportedWorkload, STEADY } from "../../compare/run-record.ts";
import { counterDetails } from "../counters.ts";
import { escapeHtml, formatFinding, formatRate } from "../format.ts";
import { limitsLegend, limitsTables, SHARES_LEGEND } from "../limits.ts";
import * as q from "../quantities.ts";
import { type Summary, shown, summariesOf } from "../summary.ts";
import { allFigures } from "../table.ts";
import { plainTable } from "./figure-table.ts";
import { familiesOf, type Part } from "./parts.ts";
import { legend, seriesOf, track } from "./series.ts";
import { anchorOf } from "./words.ts";
import { CURVE_SAMPLES_MIN, workloadPlots } from "./workload-plots.ts";

const LEGEND_HEADING = "What limited a run";

/** A part for each family of workloads, and one with the legend of their tables of limits. */
export function workloadSections(report: Comparison): Part[] {
  const parts = familiesOf(report).map(({ heading, workloads }) => ({
    heading,
    content: workloads.map((workload) => workloadSection(report, workload)).join(""),
  }));
  const meanings = limitsLegend(report.workloads.flatMap(({ name }) => summariesOf(report, name)));
  const content = `<p>${escapeHtml(meanings)}</p><p>${escapeHtml(SHARES_LEGEND)}</p>`;
  return meanings === "" ? parts : [...parts, { heading: LEGEND_HEADING, content }];
}

/** One workload: bars of rates, plots, and every figure in a table that can be opened. */
function workloadSection(comparison: Comparison, workload: ReportedWorkload): string {
  const summaries = summariesOf(comparison, workload.name);
  const heading = `<h3>${escapeHtml(workload.title)}</h3>`;
  const open = `<section id="${anchorOf(workload.name)}">${heading}`;
  if (summaries.length === 0) {
    const hasFailed = comparison.failures.some((run) => run.workload === workload.name);
    return `${open}<p>${hasFailed ? "No run succeeded" : "Not measured"}.</p></section>`;
  }
  const rates = bars(
    summaries.map((summary) => ({
      label: summary.target,
      value: summary.ratePerSecond,
      low: summary.rateMin,
      high: summary.rateMax,
      text: barText(summary),
      ratio:
        summary.ratio === undefined || isReference(comparison, summary)
          ? ""
          : formatFinding(summary.ratio),
      series: seriesOf(comparison, summary.target),
    })),
  );
  const plots = workloadPlots(comparison, summaries, { isSteady: workload.family === STEADY });
  const names = summaries.map(({ target }) => target);
  const drawn = plots === "" ? "" : `${plots}${legend(comparison, names)}`;
  return `${open}${rates}${limits(summaries)}${drawn}${counterDetails(summaries)}${details(summaries)}</section>`;
}

function isReference({ targets }: Comparison, { target }: Summary): boolean {
  return targets.some(({ name, isReference: is }) => is && name === target);
}

function barText(summary: Summary): string {
  const rate = formatRate(summary.ratePerSecond, summary.unit);
  const isSingle = summary.typical.result.latency.count < CURVE_SAMPLES_MIN;
  return isSingle ? `${shown(q.P50)(summary)}, ${rate}` : rate;
}

function limits(summaries: readonly Summary[]): string {
  const [lines, further] = limitsTables(summaries).map((rows) => plainTable(rows));
  if (lines === undefined) return "";
  const legend = `<p class="dim"><a href="#${anchorOf(LEGEND_HEADING)}">How to read this table</a></p>`;
  return `${lines}${legend}<details><summary>Where the time went</summary>${further}</details>`;
}

function details(summaries: readonly Summary[]): string {
  const table = plainTable(allFigures(summaries));
  return `<details><summary>All figures</summary>${table}</details>`;
}

interface Bar {
  readonly label: string;
  readonly value: number;
  /** The least and the most of the rounds, drawn as a whisker. */
  readonly low: number;
  readonly high: number;
  /** The figure in words. */
  readonly text: string;
  /** Beside it: the ratio; "" without one. */
  readonly ratio: string;
  /** Class that colours it. */
  readonly series: string;
}

/** Horizontal bars from zero, one under the other. */
function bars(all: readonly Bar[]): string {
  const most = Math.max(...all.map((bar) => Math.max(bar.value, bar.high)), Number.MIN_VALUE);
  const rows = all.map((bar) => {
    const figures = `<strong>${escapeHtml(bar.text)}</strong> ${escapeHtml(bar.ratio)}`;
    return `<div class="bar ${bar.series}"><span>${escapeHtml(bar.label)}</span>${track(bar, most)}<span>${figures}</span></div>`;
  });
  return `<div class="bars">${rows.join("")}</div>`;
}
