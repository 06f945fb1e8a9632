import { expect, it } from "vitest";
import { type Comparison, counterChanges, type RunRecord } from "../compare/run-record.ts";
import { warningsOf } from "./conditions.ts";
import { renderHtml, renderText } from "./render.ts";
import { REPORTS } from "./test-reports.ts";

const CACHE = { cache_capacity_bytes: 8 * 2 ** 20 };

function reportWith(report: Comparison, more: Partial<RunRecord>): Comparison {
  const runs = report.runs.map((run) => (run.target === "kvorum lmdb" ? { ...run, ...more } : run));
  return { ...report, runs };
}

it.each(["compare", "engines", "advise"] as const)("%s shows the counters that changed", (kind) => {
  const counters = counterChanges(
    { ...CACHE, hits_total: 5, level_0_files: 4, stall_seconds_total: 0 },
    { ...CACHE, hits_total: 12, wal_bytes: 2048, stall_seconds_total: 0.5 },
  );
  const report = reportWith(REPORTS[kind], { counters });
  const text = renderText(report, undefined);
  expect(text).toContain(
    "  lmdb: hits +7; wal 0 B -> 2.0 KiB; stall +0.5 s; level 0 files 4 -> 0\n",
  );
  expect(text).not.toContain("capacity");
  expect(renderHtml(report)).toContain('<th scope="row">hits</th><td>+7</td>');
  expect(renderText(REPORTS[kind], undefined)).not.toContain("counters");
});

it("warns if the data of the engine's reads fit into its own cache", () => {
  const counters = counterChanges(CACHE, CACHE);
  const warningFor = (engineReadBytes: number | undefined) =>
    warningsOf(reportWith(REPORTS.replay, { counters, engineReadBytes })).join();
  expect(warningFor(3 * 2 ** 20)).toMatch(/too small .* 3\.0 MiB .* of lmdb\. .* more than 16 MiB/);
  expect(warningFor(16 * 2 ** 20)).toBe("");
  expect(warningFor(undefined)).toBe("");
});
