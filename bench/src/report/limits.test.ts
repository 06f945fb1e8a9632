import { expect, it } from "vitest";
import type { Comparison, RunRecord } from "../compare/run-record.ts";
import { renderCsv } from "./csv.ts";
import { renderFullMarkdown, renderHtml, renderText } from "./render.ts";
import { REPORTS } from "./test-reports.ts";

const explained = (run: RunRecord): RunRecord => ({
  ...run,
  ...(run.round === 0 ? { limitedBy: "wal" } : { limitedBy: "engine", limitDetail: "gets" }),
  timeSpent: { seconds: 2, getShare: 0.71, eventLoop: { running: 0.9, starved: 0.05 } },
  putBytes: 1e6,
  storeGrowthBytes: 2.5e6,
  store: [0, 1000, 2000, 3000].map((atMs) => ({
    atMs,
    sizeBytes: 1e6,
    isCompacting: atMs === 1000,
  })),
});
const withLimits = (report: Comparison) => ({ ...report, runs: report.runs.map(explained) });

it.each(["compare", "replay", "advise"] as const)("%s names the limit of most rounds", (kind) => {
  const report = withLimits(REPORTS[kind]);
  expect(renderText(report, undefined)).toMatch(/^ {2}lmdb +engine: gets \d\/\d .* 90\+5 .* 71 %/m);
  expect(renderHtml(report)).toMatch(/engine: gets \d\/\d<\/td><td>90\+5<\/td><td>71 %/);
  expect(renderCsv(report)).toContain(",engine");
  expect(renderText(REPORTS[kind], undefined)).not.toContain("limited by");
});

it("explains the limits that a table has, in every format", () => {
  const report = withLimits(REPORTS.compare);
  const meaning = "means that the engine";
  expect(renderText(report, undefined)).toContain(`Under "limited by", "engine" ${meaning}`);
  expect(renderFullMarkdown(report)).toContain(meaning);
  expect(renderHtml(report).replace(/<details>.*?<\/details>/gs, "")).toContain(meaning);
  expect(renderText(report, undefined)).not.toContain('"generator" means');
});

it("explains the limits once on the page, and after the results in the terminal", () => {
  const report = withLimits(REPORTS.compare);
  expect(renderHtml(report).split("Percentages are shares")).toHaveLength(2);
  const text = renderText(report, undefined);
  expect(text.indexOf("limited by")).toBeGreaterThan(text.indexOf("Ratios are to"));
});

it("gives no figure for disk/put if a round's store did not grow", () => {
  const report = withLimits(REPORTS.compare);
  const runs = report.runs.map((run) => (run.round > 0 ? run : { ...run, storeGrowthBytes: -1 }));
  expect(renderText({ ...report, runs }, undefined)).toMatch(/disk\/put.*\n.*\n.* no clear growth/);
});

it("relates the disk to what was put, and plots the store with its compactions", () => {
  const report = withLimits(REPORTS["compare-open-loop"]);
  expect(renderText(report, undefined)).toMatch(/disk\/put\n.*\n.* 2\.50x$/m);
  const html = renderHtml(report);
  expect(html).toMatch(/lmdb: size on disk<\/figcaption><svg[^>]*><rect class="band"/);
  expect(html).toMatch(/lmdb: engine lag<\/figcaption><p class="dim">Not reported/);
});

it("gives the figure behind a limit that has no column", () => {
  const timeSpent = { seconds: 2, getQueueShare: 0.9 };
  const limit = { limitedBy: "engine", limitDetail: "prefetches", timeSpent } as const;
  const runs = REPORTS.compare.runs.map((run) => ({ ...run, ...limit }));
  expect(renderText({ ...REPORTS.compare, runs }, undefined)).toContain("engine: prefetches 90 %");
});
