import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { describe, expect, it } from "vitest";
import { baselineFor } from "../commands/measuring/baseline.ts";
import type { Comparison, RunRecord } from "../compare/run-record.ts";
import { settingVariables } from "../compare/servers/server-settings.ts";
import { LatencyHistogram } from "../load/latency-histogram.ts";
import type { LoadResult } from "../load/load-result.ts";
import { mergeResults } from "../load/merge-results.ts";
import { median, spread } from "../statistics/median.ts";
import { failsGate } from "./baseline.ts";
import { faultsOf } from "./conditions.ts";
import { renderCsv } from "./csv.ts";
import { formatBytes, formatLatency, formatNumber, formatRatio } from "./format.ts";
import { linearAxis, logAxis, secondsAxis } from "./html/axis.ts";
import { joinReports } from "./join-reports.ts";
import { P99 } from "./quantities.ts";
import { renderFullMarkdown, renderHtml, renderMarkdown, renderText } from "./render.ts";
import { medianOf, summarize } from "./summary.ts";
import { renderTable } from "./table.ts";
import { REPORTS } from "./test-reports.ts";

function result(ratePerSecond: number, errors: Record<string, number> = {}): LoadResult {
  const histogram = new LatencyHistogram();
  for (let i = 1; i <= 1000; i++) histogram.record(i / 100);
  return {
    unit: "requests",
    ratePerSecond,
    count: ratePerSecond,
    seconds: 1,
    total: ratePerSecond,
    writes: 0,
    errors,
    latency: histogram.summary(),
    curve: histogram.curve(),
    timeline: [0, 100, 200].map((atMs) => ({ atMs, ratePerSecond, p50Us: 1, p99Us: 2 })),
    figures: { stallsPerRun: 2 },
    histogram: histogram.toText(),
  };
}

function run(target: string, round: number, rate: number, errors = {}): RunRecord {
  return {
    workload: "put",
    target,
    round,
    result: result(rate, errors),
    cpuSeconds: 1,
    rssBytes: 1e8,
    generatorCpuSeconds: 0.1,
    writeAmplification: 2,
    diskBytes: 1e7,
  };
}

function comparison(runs: readonly RunRecord[]): Comparison {
  return {
    startedAt: "2026-01-01T00:00:00.000Z",
    machine: { processor: "2 x <Fast & Small>" },
    options: { rounds: 3 },
    targets: [
      { name: "etcd", isReference: true },
      { name: "kvorum lmdb", isReference: false },
    ],
    workloads: [{ name: "put", title: "put" }],
    runs,
    failures: [],
  };
}

function roundsOf(rates: Readonly<Record<string, readonly number[]>>): Comparison {
  const entries = Object.entries(rates);
  return {
    ...comparison(
      entries.flatMap(([name, all]) => all.map((rate, round) => run(name, round, rate))),
    ),
    options: { rounds: entries[0]![1].length },
    targets: entries.map(([name], i) => ({ name, isReference: i === 0, version: "3.4.23" })),
  };
}

/** A machine that slows down all along: the pairs agree where the rates do not. */
const SLOWING = comparison([
  ...[1000, 500, 100].map((rate, round) => run("etcd", round, rate)),
  ...[3000, 1500, 400].map((rate, round) => run("kvorum lmdb", round, rate)),
]);

/** At 10 and at 1,000 keys. */
const GROWING: Comparison = {
  ...comparison(
    [10, 1000].flatMap((keys, i) =>
      ["etcd", "kvorum lmdb"].map((target, j) => ({
        ...run(target, 0, (1000 * (j + 1)) / (i + 1)),
        workload: `put@${keys}`,
      })),
    ),
  ),
  kind: "growth",
  workloads: [10, 1000].map((value) => ({
    name: `put@${value}`,
    title: "put",
    point: { axis: "keys", value, curve: "put" },
  })),
};

describe("statistics", () => {
  it("medians, spreads and ratios", () => {
    expect(median([3, 1, 2])).toBe(2);
    expect(median([4, 1, 2, 3])).toBe(2.5);
    expect(median([])).toBeNaN();
    expect(spread([80, 100, 120])).toBeCloseTo(0.4);
  });

  it("summarizes the rounds of a target", () => {
    const summary = summarize(SLOWING, "put", "kvorum lmdb");
    expect(summary).toMatchObject({ ratePerSecond: 1500, rateMin: 400, rateMax: 3000 });
    expect(summary?.ratio?.value).toBeCloseTo(Math.cbrt(3 * 3 * 4));
    expect(summary?.typical.round).toBe(1);
    expect(summarize(SLOWING, "put", "nobody")).toBeUndefined();
  });

  it("merges what several processes measured", () => {
    const merged = mergeResults([result(1000, { late: 1 }), result(500, { late: 2, odd: 1 })]);
    expect(merged).toMatchObject({ ratePerSecond: 1500, errors: { late: 3, odd: 1 } });
    expect(merged.latency.count).toBe(2000);
    expect(merged.timeline[1]?.ratePerSecond).toBe(1500);
  });
});

describe("a baseline", () => {
  const STEADY = [3000, 3030, 2970];
  const reportOf = (ours: readonly number[], etcd = 1000): Comparison => ({
    ...roundsOf({ etcd: ours.map(() => etcd), "kvorum lmdb": ours }),
    targets: [
      { name: "etcd", isReference: true, commandLines: ["etcd"] },
      { name: "kvorum lmdb", isReference: false, backend: "lmdb" },
    ],
  });
  const gated = (now: Comparison, before = reportOf(STEADY), failBelow = "0.9"): Comparison => {
    const directory = scratchDirectory("baseline");
    const baseline = join(directory, "old.json");
    writeFileSync(baseline, `\ufeff${JSON.stringify(before)}\r\n`);
    return baselineFor({ baseline, "fail-below": failBelow }, now)(now);
  };
  const times = (factor: number) => STEADY.map((rate) => rate * factor);

  it("fails the gate on a clear loss below the limit, and shows it in every format", () => {
    expect(failsGate(gated(reportOf(times(0.92))))).toBe(false);
    const slower = gated(reportOf(times(0.85)));
    expect(failsGate(slower)).toBe(true);
    for (const text of [renderText(slower, 100), renderHtml(slower), renderFullMarkdown(slower)]) {
      expect(text).toMatch(/0\.85x.{1,2}0\.79-0\.91.*FAILED/);
    }
    expect(renderCsv(slower)).toContain(",0.85,");
  });

  it("passes a loss that may be noise, and says so", () => {
    const noisy = gated(reportOf([1500, 3100, 3000]));
    expect(failsGate(noisy)).toBe(false);
    expect(renderText(noisy, 100)).toContain("unclear");
  });

  it("takes out a slower machine by etcd, but not by an engine", () => {
    expect(failsGate(gated(reportOf(times(0.5), 500)))).toBe(false);
    const engines = (report: Comparison) => ({
      ...report,
      targets: report.targets.map((target) => ({ ...target, backend: "lmdb" })),
    });
    expect(failsGate(gated(engines(reportOf(times(0.5), 500)), engines(reportOf(STEADY))))).toBe(
      true,
    );
  });

  it("holds an open loop to its CPU time, since its rate is given", () => {
    const open = (cpuSeconds: number): Comparison => ({
      ...reportOf(STEADY),
      options: { rounds: 3, loop: "open, 3000/s" },
      runs: reportOf(STEADY).runs.map((one) =>
        one.target === "etcd" ? one : { ...one, cpuSeconds },
      ),
    });
    expect([1, 1.3].map((cpu) => failsGate(gated(open(cpu), open(1))))).toEqual([false, true]);
  });

  it("passes nothing that it has no figure for", () => {
    const now = reportOf(STEADY);
    const runs = now.runs.filter(({ target }) => target === "etcd");
    expect(failsGate(gated({ ...now, runs }))).toBe(true);
    expect(failsGate(gated(now, { ...now, runs }))).toBe(true);
    const targets = [...now.targets, { name: "kvorum slow", isReference: false }];
    expect(() => gated({ ...now, targets })).toThrow("has no figures of kvorum slow");
    expect(() => gated(reportOf([1, 2]))).toThrow("have 3 and 2 rounds");
    expect(() => gated({ ...now, options: { rounds: 3, keys: 7 } })).toThrow("keys none, not 7");
    expect(() => gated(now, now, "90")).toThrow("such as 0.9");
  });
});

describe("the report", () => {
  it("is an HTML document that stands by itself, with every text escaped", () => {
    const html = renderHtml(SLOWING);
    expect(html).toContain("<svg");
    expect(html).toContain("3.30x, 2.08-5.24");
    expect(html).toContain("2 x &#60;Fast &#38; Small&#62;");
    expect(html).not.toMatch(/(src|href)="(?!#)|url\(|@import|<script/);
    expect(html).not.toMatch(/NaN|undefined|Infinity/);
  });

  it.each([
    ["a comparison", SLOWING],
    ["growth", GROWING],
  ])("closes every element that it opens: %s", (_, report) => {
    const open: string[] = [];
    for (const [, slash, name, rest] of renderHtml(report).matchAll(/<(\/?)(\w+)([^>]*)>/g)) {
      if (name === "meta" || rest?.endsWith("/")) continue;
      if (slash === "") open.push(name!);
      else expect(open.pop()).toBe(name);
    }
    expect(open).toEqual([]);
  });

  it.each(["later", "large", "kubernetes", "kubernetes-load"])("refuses the kind %s", (kind) => {
    expect(() => renderHtml({ ...SLOWING, kind })).toThrow(`a report of the kind ${kind}: use the`);
  });

  it("draws a sweep as curves", () => {
    expect(renderHtml(GROWING)).toContain("Sweep over --keys");
    expect(renderHtml(GROWING).match(/<circle/g)).toHaveLength(4 * 2 * 2);
  });

  it("draws what a sweep costs on the disk, with an interval at each point", () => {
    const { runs } = REPORTS.growth;
    const rounds = [0, 1].flatMap((round) => runs.map((run) => ({ ...run, round })));
    const html = renderHtml({ ...REPORTS.growth, runs: rounds });
    for (const caption of ["put: size on disk", "put: bytes written per byte put"]) {
      const plot = html.split(`${caption}</figcaption>`)[1]!.split("</svg>")[0]!;
      expect(plot.match(/class="whisker"/g)).toHaveLength(2 * 2);
    }
    expect(renderHtml(REPORTS.growth)).not.toContain('class="whisker"');
  });

  it("writes the README's table, with what the reference is better at and with errors", () => {
    const text = renderMarkdown([SLOWING, GROWING]);
    expect(text).toContain("| work | etcd | lmdb |");
    expect(text).toContain("| put | 500 | 1,500 (3.30x, 2.08-5.24) |");
    expect(text).not.toContain("is ahead");
    const behind = roundsOf({ etcd: [200, 201, 199], "kvorum lmdb": [100, 100, 100] });
    expect(renderMarkdown([behind])).toContain("etcd is ahead of every engine in: put");
    expect(text).not.toContain("Errors");
    const wrong = comparison([run("etcd", 0, 10), run("kvorum lmdb", 0, 20, { odd: 7 })]);
    expect(renderMarkdown([wrong])).toContain("no rate counts: kvorum lmdb: put: odd (7 times)");
  });

  it("states the conditions of several tables once, unless they differ", () => {
    const other = (options: object) => ({
      ...SLOWING,
      options: { ...SLOWING.options, ...options },
    });
    const shared = renderMarkdown([SLOWING, other({ keys: 7 })]);
    expect(shared.match(/Measured on/g)).toHaveLength(1);
    expect(shared).toContain("on 7 keys. Otherwise as above.");
    const apart = renderMarkdown([SLOWING, other({ valueBytes: 7 })]);
    expect(apart.match(/Measured on/g)).toHaveLength(2);
  });

  it("makes one table of reports of the same measurement", () => {
    const first = comparison([run("etcd", 0, 100), run("kvorum lmdb", 0, 200)]);
    const second = comparison([run("etcd", 0, 300), run("kvorum lmdb", 0, 1200)]);
    const [joined, more] = joinReports([first, second]);
    expect(more).toBeUndefined();
    expect(summarize(joined!, "put", "kvorum lmdb")).toMatchObject({
      ratePerSecond: 700,
      ratio: { value: expect.closeTo(Math.sqrt(8)) },
    });
    expect(renderMarkdown([first, second])).toContain("Medians of 2 interleaved rounds in 2 runs");
    expect(joinReports([first, GROWING])).toEqual([first, GROWING]);
    const other = { ...second, options: { ...second.options, keys: 7 } };
    expect(joinReports([first, other])).toEqual([first, other]);
  });

  it("pools no reports from other builds", () => {
    const first = { ...SLOWING, commit: "0123abc" };
    for (const change of [{ commit: "4567def" }, { variables: ["ETCD_UNSAFE_NO_FSYNC=true"] }]) {
      expect(joinReports([first, { ...first, ...change }])).toHaveLength(2);
    }
  });

  it("names the variables that reached the servers, without their secrets", () => {
    const variables = settingVariables({
      ETCD_UNSAFE_NO_FSYNC: "true",
      ETCD_ROOT_PASSWORD: "made-up",
      KVORUM_BACKUP_URL: "s3://app:made-up@bucket",
      ETCD_DATA_DIR: "dropped",
      GOGC: "400",
      HOME: "unrelated",
    });
    const report = { ...SLOWING, variables };
    for (const text of [renderText(report, 100), renderHtml(report), renderMarkdown([report])]) {
      expect(text).toMatch(/ETCD_UNSAFE_NO_FSYNC=true,\sGOGC=400/);
      expect(text).not.toMatch(/made-up|dropped|unrelated/);
    }
  });

  it("says that rounds are too few instead of giving a useless interval", () => {
    const report = roundsOf({ etcd: [100, 100], "kvorum lmdb": [60, 190] });
    for (const text of [renderText(report, 60), renderHtml(report), renderMarkdown([report])]) {
      expect(text).toContain("too few rounds");
      expect(text).not.toMatch(/0\.00\d+-\d+/);
    }
  });

  it("does not sum up too few rounds as no clear difference", () => {
    for (const kind of ["compare", "advise", "replay"] as const) {
      const runs = REPORTS[kind].runs.map((run) => {
        const factor = run.target === "kvorum lmdb" ? 1e4 ** (run.round - 1) : 1;
        const ratePerSecond = factor * run.result.ratePerSecond;
        return { ...run, result: { ...run.result, ratePerSecond } };
      });
      const text = renderText({ ...REPORTS[kind], runs }, 100).replace(/\s+/g, " ");
      expect(text).toMatch(/too few rounds (to tell|for a comparison)/);
      expect(text).not.toMatch(/no clear difference (in|to) /);
    }
  });

  it("gives no p99 if the slowest round has too few calls for one", () => {
    const runs = REPORTS.replay.runs.map((run) => {
      const latency = { ...run.result.latency, count: run.round === 1 ? 80 : 174 };
      return { ...run, result: { ...run.result, latency } };
    });
    const report = { ...REPORTS.replay, runs };
    expect(medianOf(summarize(report, "replay", "etcd")!.runs, P99)).toBeNaN();
    expect(renderText(report, 100)).toMatch(/^p99 of writes +too few calls/m);
    expect(renderTable(report)).toContain("too few calls");
  });

  it("says nothing of a run in which no call got a response", () => {
    const none = { ...result(0), latency: new LatencyHistogram().summary() };
    const silent = comparison([{ ...run("kvorum lmdb", 0, 0), result: none }]);
    expect(medianOf(silent.runs, P99)).toBeNaN();
    expect(renderTable(silent)).not.toMatch(/0 (us|requests)/);
    expect(faultsOf(silent)).toEqual([expect.stringContaining("put: nothing was measured")]);
  });

  it("shows errors, in the HTML report and on the screen", () => {
    const wrong = comparison([run("etcd", 0, 10), run("kvorum lmdb", 0, 20, { "<odd>": 7 })]);
    expect(renderHtml(wrong)).toContain("&#60;odd&#62; (7 times)");
    expect(renderText(wrong, 100)).toContain("kvorum lmdb: put: <odd> (7 times)");
  });

  it("shows the interval and no finding where the rounds disagree", () => {
    const noisy = roundsOf({ etcd: [100, 100, 100], "kvorum lmdb": [67, 130, 60] });
    for (const text of [renderText(noisy, 80), renderHtml(noisy), renderMarkdown([noisy])]) {
      expect(text.replace(/\s+/g, " ")).toContain("no clear difference, 0.27-2.39");
    }
    expect(renderMarkdown([noisy])).toContain(
      "| put | 100 | 67 (no clear difference, 0.27-2.39) |",
    );
    expect(renderHtml(noisy)).not.toMatch(/class="(best|bad)/);
  });

  it("claims neither a spread nor an interval after one round", () => {
    const text = renderText(roundsOf({ etcd: [100], "kvorum lmdb": [200] }), undefined);
    expect(text).not.toContain("0 %");
    expect(text).toContain("One round gives no interval");
  });

  it("ends with etcd's version and a summary by engine, and marks the best in the HTML report", () => {
    const rates = { etcd: [10, 10, 10], "kvorum a": [50, 51, 52], "kvorum b": [30, 31, 30] };
    const text = renderText(roundsOf(rates), 100).replace(/\s+/g, " ");
    expect(text).toContain("Ratios are to etcd 3.4.23");
    expect(text).toMatch(
      /kvorum a writes: 5.10x, [\d.-]+ In all: faster in put. Best in put. kvorum b/,
    );
    expect(renderHtml(roundsOf(rates)).match(/<td class="best">\d+/g)).toEqual([
      '<td class="best">51',
    ]);
  });

  it("warns if other processes used the machine", () => {
    const withOthers = (otherCores: number) => ({
      ...SLOWING,
      runs: SLOWING.runs.map((one) => ({ ...one, otherCores })),
    });
    const forms = (report: Comparison) => [
      renderText(report, 100),
      renderHtml(report),
      renderMarkdown([report]),
    ];
    for (const text of forms(withOthers(0.9))) expect(text).toContain("used about 0.9 of 2 cores");
    for (const text of forms(withOthers(0.1))) expect(text).not.toContain("other processes");
  });

  it("draws every server of the legend, also one whose run was short", () => {
    const points = (length: number) =>
      Array.from({ length }, (_, i) => ({ atMs: 500 * (i + 1), processors: 1, rssBytes: 1e8 }));
    const runs = [
      { ...run("etcd", 0, 10), usage: points(9) },
      { ...run("kvorum lmdb", 0, 90), usage: points(1) },
    ];
    const figures = renderHtml(comparison(runs)).match(/<figure>.*?<\/figure>/g)!;
    expect(figures.map((figure) => figure.match(/<title>/g)?.length)).toEqual([2, 2, 2, 2]);
    expect(figures.at(-1)).toContain("<circle");
  });

  it.each(Object.entries(REPORTS))("fits the tables of %s into 100 columns", (_, report) => {
    const long = (name: string) => name.replace("lmdb", "lmdb --cache-bytes=1 --snapshot-count=10");
    const text = renderText(
      {
        ...report,
        targets: report.targets.map((target) => ({ ...target, name: long(target.name) })),
        runs: report.runs.map((one) => ({ ...one, target: long(one.target) })),
      },
      250,
    );
    expect(text.split("\n").filter((line) => line.length > 100)).toEqual([]);
  });

  it("gives every workload and server as CSV and as Markdown", () => {
    const report = roundsOf({ etcd: [100, 100], 'a, "b" | c': [200, 200] });
    const [head, , other] = renderCsv(report).split("\n");
    expect(head).toMatch(/^workload,server,rounds,errors,unit,ratio,ratioLow,ratioHigh,ratePerSec/);
    expect(other).toMatch(/^put,"a, ""b"" \| c",2,0,requests,2,1.9048,2.1,200,/);
    expect(renderFullMarkdown(report)).toContain('| a, "b" \\| c | 200 requests/s | 0 % | 2.00x |');
    expect(renderCsv(GROWING)).toContain("\nput,1000,etcd,");
    expect(renderCsv(roundsOf({ "=A1": [1] }))).toContain("\nput,'=A1,");
  });

  it("writes numbers as people read them", () => {
    expect([0.1234, 12.345, 1234.5, 987_654, Number.NaN].map(formatNumber)).toEqual([
      "0.123",
      "12.3",
      "1,230",
      "988,000",
      "-",
    ]);
    expect([12, 1500, 2_500_000].map(formatLatency)).toEqual(["12 us", "1.5 ms", "2.5 s"]);
    expect([100, 2048, 5e7, 3e10].map(formatBytes)).toEqual([
      "100 B",
      "2.0 KiB",
      "48 MiB",
      "28 GiB",
    ]);
    const ratios = [1.234, 0.00149, 544.35, undefined].map(formatRatio);
    expect(ratios).toEqual(["1.23x", "0.001x", "544x", "-"]);
  });

  it("puts round numbers on axes", () => {
    const ticks = linearAxis(4321, "", String).ticks.map(({ value }) => value);
    expect(ticks).toEqual([0, 2000, 4000, 6000]);
    const axis = logAxis({ least: 3, most: 2000 }, "", String);
    expect(axis.ticks.map(({ value }) => value)).toEqual([1, 10, 100, 1000, 10_000]);
    expect(axis.place(100)).toBeCloseTo(0.5);
  });

  it("ends the time axis with the run, although the last sample comes a little later", () => {
    const ends = [600, 600.4, 5.05, 640].map((last) => secondsAxis(last).ticks.at(-1)?.value);
    expect(ends).toEqual([600, 600, 6, 800]);
  });
});
