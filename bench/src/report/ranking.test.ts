import { expect, it } from "vitest";
import type { Comparison, RunRecord } from "../compare/run-record.ts";
import { kindOf } from "./kinds.ts";
import { rankingOf } from "./ranking.ts";
import { renderHtml, renderText } from "./render.ts";
import { REPORTS } from "./test-reports.ts";

const [ETCD, LMDB, MINE] = REPORTS.compare.targets.map(({ name }) => name) as [
  string,
  string,
  string,
];

/** A report in which each server has a multiple of one rate, p99 and CPU time in every run. */
function reportWith(factorOf: (run: RunRecord) => number, more: Partial<Comparison> = {}) {
  const runs = REPORTS.compare.runs.map((run) => {
    const [factor, { result }] = [factorOf(run), run];
    const latency = { ...result.latency, p99Us: factor };
    return { ...run, cpuSeconds: factor, result: { ...result, latency, ratePerSecond: factor } };
  });
  return { ...REPORTS.compare, failures: [], runs, ...more };
}

const byTarget = (lmdb: number, mine: number) => (run: RunRecord) =>
  ({ [LMDB]: lmdb, [MINE]: mine })[run.target] ?? 1;

function ranked(report: Comparison): string[] | undefined {
  const { standings } = rankingOf(report, kindOf(report).criteria!(report)) ?? {};
  return standings?.map(({ place, target, cells }) => `${place} ${target} ${cells[0]}`);
}

it("lets servers share a place unless one is clearly faster", () => {
  expect(ranked(reportWith(byTarget(2, 2.02)))).toEqual([
    `1 ${MINE} 2.02x`,
    `1 ${LMDB} 2.00x`,
    `3 ${ETCD} 1.00x`,
  ]);
});

it("ranks an open loop by its latency", () => {
  const options = { ...REPORTS.compare.options, loop: "open, 100/s" };
  expect(ranked(reportWith(byTarget(2, 0.5), { options }))).toEqual([
    `1 ${MINE} 2.00x`,
    `2 ${ETCD} 1.00x`,
    `3 ${LMDB} 0.50x`,
  ]);
});

it("counts no workload that a server lacks, and ranks no server with errors", () => {
  const report = reportWith((run) => (run.workload === "put" && run.target === LMDB ? 100 : 1));
  const runs = report.runs.filter((run) => run.workload !== "put" || run.target !== MINE);
  expect(ranked({ ...report, runs })).toEqual([ETCD, LMDB, MINE].map((name) => `1 ${name} 1.00x`));
  const failed = (target: string) => ({ workload: "put", target, round: 0, reason: "crashed" });
  const failures = [failed(ETCD)];
  expect(ranked(reportWith(byTarget(2, 4), { failures }))).toEqual([
    `1 ${MINE} 2.00x`,
    `2 ${LMDB} 1.00x`,
  ]);
  expect(ranked({ ...report, failures: [failed(ETCD), failed(MINE)] })).toBeUndefined();
});

it("begins the terminal's report and the page with the ranking and its costs", () => {
  const report = reportWith(byTarget(2, 0.5));
  const top = renderText(report, undefined).split("\n").slice(0, 8).join("\n");
  expect(top).toMatch(/^Ranking by rate in 6 workloads/);
  expect(top).toMatch(/^1\. lmdb +#{20} +2\.00x +1\.90-2\.10x +2\.00x/m);
  expect(renderHtml(report)).toMatch(/<\/h1><div class="scroll"><table><thead><tr><th>ranking/);
});
