import { expect, it } from "vitest";
import type { Comparison, ReportedTarget, ReportedWorkload } from "../compare/run-record.ts";
import { renderCsv } from "./csv.ts";
import { heatMaps, sweptFigures } from "./heat-maps.ts";
import { RATE } from "./quantities.ts";
import { renderHtml, renderText } from "./render.ts";
import { REPORTS } from "./test-reports.ts";

const ETCD = { name: "etcd", isReference: true };

/** One round, in which `rates` has a line for each workload and a column for each target. */
function reportOf(
  workloads: readonly ReportedWorkload[],
  targets: readonly ReportedTarget[],
  rates: readonly (readonly number[])[],
): Comparison {
  const run = REPORTS.compare.runs[0]!;
  const runs = workloads.flatMap(({ name: workload }, row) =>
    targets.map(({ name: target }, column) => {
      const result = { ...run.result, ratePerSecond: rates[row]![column]! };
      return { ...run, workload, target, result };
    }),
  );
  return { ...REPORTS.compare, workloads, targets, runs, failures: [] };
}

function rowsOver(axis: string, values: readonly number[], row: ReportedWorkload) {
  return values.map((value) => ({
    name: `${row.name} ${axis}=${value}`,
    title: "",
    point: { axis, value, curve: row.name, ...(row.point && { outer: row.point }) },
  }));
}

const BY_KEYS = rowsOver("keys", [10, 20], { name: "put", title: "" });

it("compares an engine with the reference at each point of two flags", () => {
  const workloads = BY_KEYS.flatMap((row) => rowsOver("streams", [1, 2], row));
  const rates = [
    [100, 400],
    [200, 100],
    [300, 300],
    [400, 800],
  ];
  const report = reportOf(workloads, [ETCD, { name: "kvorum <b>", isReference: false }], rates);
  expect(renderText(report, undefined)).toContain(
    [
      "<b>, put: rate, as a multiple of etcd",
      "--keys \\ --streams      1      2",
      "10                  4.00x  0.50x",
      "20                  1.00x  2.00x",
    ].join("\n"),
  );
  const html = renderHtml(report);
  const colors = html.match(/(?<=srgb, var\(--)\w\) \d+/g)!;
  expect(colors.slice(0, 4)).toEqual(["a) 70", "b) 35", "b) 0", "a) 35"]);
  expect(html).not.toMatch(/<b>,|>etcd, put/);
  expect(renderCsv(report)).toMatch(/^workload,keys,streams,server,.*\nput,10,1,etcd,/);
});

it("crosses a setting with a flag, and leaves out an engine with one list", () => {
  const swept = ["4KiB", "8KiB"].map((value) => ({
    name: `kvorum leveldb?block=${value}`,
    isReference: false,
    point: { axis: "block", value, curve: "kvorum leveldb?block" },
  }));
  const targets = [ETCD, { name: "kvorum lmdb", isReference: false }, ...swept];
  const report = reportOf(BY_KEYS, targets, [
    [100, 1, 200, 300],
    [200, 1, 800, 1000],
  ]);
  const maps = heatMaps(report, sweptFigures(report, { rate: RATE }));
  expect(maps.map(({ axes }) => axes)).toEqual(["block \\ --keys"]);
  expect(maps[0]!.rows.map(({ cells }) => cells.map(({ ratioText }) => ratioText))).toEqual([
    ["2.00x", "4.00x"],
    ["3.00x", "5.00x"],
  ]);
});
