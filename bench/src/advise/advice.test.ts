import { describe, expect, it } from "vitest";
import type { Comparison, RunRecord } from "../compare/run-record.ts";
import { resultOf } from "../load/load-result.ts";
import { Tally } from "../load/tally.ts";
import { renderHtml, renderMarkdown, renderText } from "../report/render.ts";
import { adviceOf } from "./advice.ts";
import { MEASURES, weightsOf } from "./measures.ts";

/** An engine's figures as multiples of a common base; `all` makes every one of them that much better. */
type Profile = Partial<
  Record<"all" | "writes" | "reads" | "p99" | "disk" | "memory" | "cold", number>
>;

const WORKLOADS = [...new Set(MEASURES.map(({ workload }) => workload))];
const NOISE = [1, 1.02, 0.97, 1.01, 0.99];

function runsOf(engine: string, profile: Profile, round: number, noise: number): RunRecord[] {
  const { all = 1, writes = 1, reads = 1, p99 = 1, disk = 1, memory = 1, cold = 1 } = profile;
  const good = all * noise;
  const rates = { put: writes, "range-uncached": reads, "get-cold": cold };
  return WORKLOADS.map((workload) => {
    const tally = new Tally(100);
    tally.measure(0, Number.POSITIVE_INFINITY);
    for (let i = 0; i < 100; i++) tally.success(0, (5 * p99) / good);
    const count = 1000 * good * (rates[workload as keyof typeof rates] ?? 1);
    const figures = { tookMs: 500 / good, readyMs: 300 / good, readBytesPerGet: 4096 / good };
    return {
      workload,
      target: `kvorum ${engine}`,
      round,
      cpuSeconds: 1,
      rssBytes: 1e8,
      result: resultOf(tally, { seconds: 1, untilMs: 0, count, figures }),
      storeBytes: (1e8 * disk) / good,
      anonymousPeakBytes: (1e8 * memory) / good,
      writeAmplification: 2 / good,
    };
  });
}

function reportOf(engines: Record<string, Profile>, options = {}, rounds = 3): Comparison {
  const entries = Object.entries(engines);
  return {
    kind: "advise",
    startedAt: "2026-01-01T00:00:00.000Z",
    machine: { processor: "2 x any" },
    options: { data: "Some data", rounds, members: "1", steadyRate: 1000, ...options },
    targets: entries.map(([backend]) => ({
      name: `kvorum ${backend}`,
      backend,
      isReference: backend === "lmdb",
    })),
    workloads: WORKLOADS.map((name) => ({ name, title: name })),
    runs: entries.flatMap(([engine, profile], i) =>
      Array.from({ length: rounds }, (_, round) =>
        runsOf(engine, profile, round, NOISE[(round + i) % NOISE.length]!),
      ).flat(),
    ),
    failures: [],
  };
}

const choiceOf = (report: Comparison) => adviceOf(report)[0]!.choice?.backend;

describe("the rule", () => {
  const TRADES = {
    lmdb: {},
    small: { disk: 0.4, writes: 0.7, reads: 0.5 },
    steady: { p99: 0.5, disk: 2 },
    lean: { memory: 0.5, reads: 0.6 },
    fast: { writes: 1.6, reads: 1.6, disk: 2, memory: 2 },
  };

  it.each([
    ["nothing", "lmdb"],
    ["disk", "small"],
    ["latency", "steady"],
    ["memory", "lean"],
    ["throughput", "fast"],
  ])("with %s preferred takes %s", (prefer, engine) => {
    expect(choiceOf(reportOf(TRADES, { prefer }))).toBe(engine);
  });

  it("gives the preferred rows three quarters of the weight", () => {
    const weights = weightsOf(
      MEASURES.filter(({ needsDisk }) => !needsDisk),
      "disk",
    ).map((weight) => Math.round(weight * 1000));
    expect(weights).toEqual([45, 45, 0, 45, 23, 23, 23, 23, 500, 250, 23]);
  });

  it("gives a tie to the default engine, wherever it stands, and other ties to the first", () => {
    expect(choiceOf(reportOf({ other: { all: 1.05 }, lmdb: {} }))).toBe("lmdb");
    expect(choiceOf(reportOf({ lmdb: {}, other: { all: 3 } }, {}, 1))).toBe("lmdb");
    expect(choiceOf(reportOf({ lmdb: {}, a: { all: 2 }, b: { all: 2.05 } }))).toBe("a");
    expect(choiceOf(reportOf({ lmdb: {}, a: { all: 2 }, b: { all: 3 } }))).toBe("b");
  });

  it("never takes an engine that failed or gave a wrong response", () => {
    const report = reportOf({ lmdb: {}, a: { all: 0.5 }, b: { all: 3 }, c: { all: 0.2 } });
    const failures = [{ workload: "start", target: "kvorum lmdb", round: 0, reason: "no" }];
    const runs = report.runs.map((run) =>
      run.target === "kvorum b" ? { ...run, result: { ...run.result, errors: { odd: 1 } } } : run,
    );
    expect(choiceOf({ ...report, failures, runs })).toBe("a");
    expect(renderText({ ...report, failures, runs }, 100)).toContain("lmdb and b had errors");
    expect(renderText({ ...report, runs: [] }, 100)).toContain("no advice");
  });

  it.each<[string, (run: RunRecord) => boolean, string]>([
    ["one engine never ran", (run) => run.target !== "kvorum b", "b did not complete a round"],
    ["only the first ran", (run) => run.target === "kvorum a", "lmdb and b did not complete"],
    ["no engine ran the last row", (run) => run.workload !== "put", "a, lmdb and b did not"],
  ])("gives no advice if %s", (_, isKept, reason) => {
    const whole = reportOf({ a: { all: 3 }, lmdb: {}, b: {} });
    const report = { ...whole, runs: whole.runs.filter(isKept) };
    for (const text of [renderText(report, 200), renderHtml(report), renderMarkdown([report])]) {
      expect(text).toContain(`no advice: ${reason}`);
      expect(text).not.toContain("--backend");
    }
  });

  it("gives no advice for an engine that is alone, or alone without errors", () => {
    const failures = [{ workload: "start", target: "kvorum lmdb", round: 0, reason: "no" }];
    for (const report of [reportOf({ a: {} }), { ...reportOf({ lmdb: {}, a: {} }), failures }]) {
      expect(choiceOf(report)).toBeUndefined();
      expect(renderText(report, 100)).toContain("no advice: a was not compared");
    }
  });

  it("advises from the complete rounds of an interrupted run, and says how many it began", () => {
    const report = reportOf({ lmdb: {}, a: { all: 3 } }, { rounds: 5 }, 3);
    expect(choiceOf(report)).toBe("a");
    expect(renderText(report, 100)).toContain("3 of 5 rounds");
  });

  it("advises from the report of a release that had no row for writes in a compaction", () => {
    const { runs, workloads, ...rest } = reportOf({ lmdb: {}, a: { all: 3 } });
    const isOld = (name: string): boolean => name !== "put-during-compaction";
    const report = {
      ...rest,
      runs: runs.filter(({ workload }) => isOld(workload)),
      workloads: workloads.filter(({ name }) => isOld(name)),
    };
    expect(choiceOf(report)).toBe("a");
  });

  it("leaves out the rows that the system does not measure", () => {
    const report = reportOf({ lmdb: {}, a: { all: 2 } }, { prefer: "memory" });
    const runs = report.runs.map((run) => ({ ...run, anonymousPeakBytes: 0 }));
    const [advice] = adviceOf({ ...report, runs });
    expect([advice!.choice?.backend, advice!.lines.length]).toEqual(["a", MEASURES.length - 1]);
  });
});

describe("cold reads", () => {
  const ENGINES = { lmdb: {}, a: { cold: 10 } };
  const without = (report: Comparison, isLeftOut: (run: RunRecord) => boolean) => ({
    ...report,
    runs: report.runs.filter((run) => run.workload !== "get-cold" || !isLeftOut(run)),
  });

  it("are shown, but count in the score only with --exceeds-memory", () => {
    const report = reportOf(ENGINES);
    expect(adviceOf(report)[0]!.scores).toEqual(adviceOf(without(report, () => true))[0]!.scores);
    expect(choiceOf(report)).toBe("lmdb");
    expect(renderMarkdown([report])).toContain(
      "| cold reads: not in the score | 1,000/s | 10,100/s",
    );
    expect(choiceOf(reportOf(ENGINES, { exceedsMemory: "yes" }))).toBe("a");
  });

  it("are called not measured where they are missing, and then no advice rests on them", () => {
    const isOfA = (run: RunRecord): boolean => run.target === "kvorum a";
    const report = without(reportOf(ENGINES), isOfA);
    expect(choiceOf(report)).toBe("lmdb");
    for (const text of [renderText(report, 200), renderHtml(report), renderMarkdown([report])]) {
      expect(text).toContain("not measured");
      expect(text).toContain("tmpfs");
    }
    const needed = without(reportOf(ENGINES, { exceedsMemory: "yes" }), isOfA);
    expect(choiceOf(needed)).toBeUndefined();
    expect(renderText(needed, 200)).toContain("needs cold reads, which were not measured on a");
  });
});

describe("the screen", () => {
  const ZSTD = { disk: 0.25, reads: 0.6 };
  const SIX = {
    lmdb: {},
    "lmdb?values=zstd": ZSTD,
    leveldb: {},
    "leveldb?values=zstd": ZSTD,
    sqlite: {},
    "sqlite?values=zstd": ZSTD,
  };
  const report = reportOf(SIX, { prefer: "disk", accuracy: "indicative" });

  it("says which engine, why, at what cost, and with which flag", () => {
    const text = renderText(report, 100).replace(/\s+/g, " ");
    expect(text).toContain("Take: lmdb?values=zstd (indicative");
    expect(text).toContain("clearly beats lmdb in disk (24 MiB against 95 MiB)");
    expect(text).toMatch(/Costs: engine reads 606\/s, where \w+ has /);
    expect(text).toContain("Flag: --backend 'lmdb?values=zstd'");
  });

  it("fits six engines into 100 columns and 46 lines, and overflows no narrower terminal", () => {
    expect(renderText(report, 100).split("\n").length).toBeLessThanOrEqual(46);
    for (const width of [100, 80, 50]) {
      const text = renderText(report, width);
      expect(text.split("\n").filter((line) => line.length > width)).toEqual([]);
      expect(text.match(/ \* 24 MiB/g)).toHaveLength(3);
    }
  });

  it("is also an HTML report and a Markdown table", () => {
    expect(renderHtml(report)).toContain("--backend &#39;lmdb?values=zstd&#39;");
    expect(renderHtml(report)).not.toMatch(/NaN|undefined/);
    expect(renderMarkdown([report])).toContain(
      "| restart: to the first read | 300 ms | 297 ms (no clear difference, 0.",
    );
  });
});

describe("beside etcd", () => {
  /** The report with the engine "etcd" as a real one, and with its puts as those of a replay. */
  function withEtcd(engines: Record<string, Profile>, rounds = 3): Comparison {
    const text = JSON.stringify(reportOf(engines, { history: "all", traffic: "none" }, rounds));
    return JSON.parse(
      text
        .replaceAll("kvorum etcd", "etcd")
        .replaceAll('"put"', '"replay"')
        .replaceAll('"put-steady"', '"replay-steady"'),
    );
  }

  it("never advises etcd, and says what the choice would lose to it", () => {
    const [advice] = adviceOf(withEtcd({ etcd: { memory: 0.1 }, lmdb: {}, leveldb: {} }));
    expect([advice!.choice!.name, ...advice!.scores.keys()]).toEqual([
      "kvorum lmdb",
      "kvorum leveldb",
    ]);
    expect(advice!.gain).toMatch(
      /gain nothing at your load \(.*\), and lose in memory \([^(]*\)\.$/,
    );
  });

  it("marks no engine in a row that etcd wins, and names every such row", () => {
    const engines = { etcd: { all: 3 }, lmdb: { all: 2 }, leveldb: {} };
    const report = withEtcd(engines);
    const winners = adviceOf(report)[0]!.lines.flatMap(({ ranking }) => ranking.winners);
    expect(new Set(winners)).toEqual(new Set(["etcd"]));
    expect(adviceOf(report)[0]!.gain).toMatch(
      /lose in .*lists.*compaction.*restart.*bytes written/,
    );
    const once = adviceOf(withEtcd(engines, 1))[0]!.lines;
    expect(new Set(once.map(({ ranking }) => ranking.top))).toEqual(new Set(["etcd"]));
  });

  it("marks no engine whose median is behind etcd's, even if not clearly", () => {
    const [advice] = adviceOf(withEtcd({ etcd: { all: 2.06 }, lmdb: { all: 2 }, leveldb: {} }));
    const { level, winners } = advice!.lines[0]!.ranking;
    expect([level, winners]).toEqual([["etcd", "kvorum lmdb"], ["etcd"]]);
  });

  it("neither shows nor scores a p99 of too few calls", () => {
    const report = withEtcd({ etcd: {}, lmdb: {}, leveldb: { p99: 0.01 } });
    const runs = report.runs.map(({ result, ...run }) => ({
      ...run,
      result: { ...result, latency: { ...result.latency, count: 99 } },
    }));
    expect(adviceOf(report)[0]!.choice!.name).toBe("kvorum leveldb");
    expect(adviceOf({ ...report, runs })[0]!.choice!.name).toBe("kvorum lmdb");
    expect(renderText({ ...report, runs }, 100)).toMatch(/p99 of writes( +too few calls){3}/);
  });

  it("tells a gain at the user's load from one at full speed", () => {
    const report = withEtcd({ etcd: { p99: 3, writes: 0.2 }, lmdb: {}, leveldb: {} });
    expect(renderText(report, 100).replace(/\s+/g, " ")).toMatch(
      /gain in p99 of writes \(.*\) at your load .*, gain in sustained writes \(.*\), and lose nothing/,
    );
  });

  it("says what a single engine would gain, although there is none to advise", () => {
    expect(renderText(withEtcd({ etcd: {}, lmdb: {} }), 100)).toContain("lmdb in place of etcd");
  });

  it("claims nothing after too few rounds", () => {
    const [advice] = adviceOf(withEtcd({ etcd: { all: 0.2 }, lmdb: {}, leveldb: {} }, 2));
    expect(advice!.gain).toMatch(/^It takes 3 rounds/);
  });
});
