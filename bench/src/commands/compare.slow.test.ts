import { readdirSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, it, onTestFinished, vi } from "vitest";
import { settingsOf } from "../compare/settings.ts";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { Tally } from "../load/tally.ts";
import { readReport } from "../report/read-report.ts";
import { renderHtml } from "../report/render.ts";
import { REPORTS } from "../report/test-reports.ts";
import { targetsOf } from "./command-line/flag-values.ts";
import { interleaved } from "./planning/interleaving.ts";
import { runCommand } from "./run-command.ts";

const SLOW = fileURLToPath(new URL("../../testdata/slow-engine.mjs", import.meta.url));
const SHORT = ["--rounds=1", "--keys=50", "--seconds=0.3", "--warmup=0", "--connections=2"];
/**
 * For a run that is not sliced. A closed loop would count only the calls that end in time, and fail
 * if the server stalls for that long.
 */
const PACED = "--rate=100";

// Without SQLite's library, as in a package that was installed without optional ones.
vi.mock("@kvorum/backends", async (original) => {
  const backends = await original<typeof import("@kvorum/backends")>();
  const missing = new backends.BackendError("ENGINE", "--backend sqlite can't be used here");
  return {
    ...backends,
    loadEngine: (name: string) =>
      name === "sqlite" ? Promise.reject(missing) : backends.loadEngine(name),
  };
});

/** Returns a function that gives all that was printed since. */
function captureOutput(): () => string {
  const spies = [
    vi.spyOn(console, "log").mockImplementation(() => undefined),
    vi.spyOn(console, "error").mockImplementation(() => undefined),
    vi.spyOn(process.stderr, "write").mockImplementation(() => true),
  ];
  onTestFinished(() => void vi.restoreAllMocks());
  return () => spies.flatMap((spy) => spy.mock.calls.flat()).join("\n");
}

async function compare(...flags: string[]) {
  const directory = scratchDirectory("compare");
  const printed = captureOutput();
  const paths = ["json", "html"].map((kind) => `--${kind}=${join(directory, kind)}`);
  const code = await runCommand(["--no-etcd", "--streams=3", ...SHORT, ...paths, ...flags]);
  expect(code, printed()).toBe(0);
  const files = readdirSync(directory).map((name) => readFileSync(join(directory, name), "utf8"));
  return { report: readReport(join(directory, "json")), screen: printed(), files };
}

it("reports a module by its stat(), without its secrets, and as unchecked for durability", async () => {
  const engines = ["made-up-word", "other-word"].map(
    (password) => `${SLOW}?reports=900000000&url=postgres://app:${password}@db/kv`,
  );
  const { report, screen, files } = await compare(`--engines=${engines}`, "--workloads=put", PACED);
  const name = "kvorum slow?reports=900000000&url=(hidden)";
  expect(report.runs.map(({ target, storeBytes }) => [target, storeBytes])).toEqual([
    [name, 9e8],
    [`${name} #2`, 9e8],
  ]);
  for (const { diskBytes } of report.runs) expect(diskBytes).toBeGreaterThan(9e8);
  for (const text of [screen, ...files]) expect(text).not.toMatch(/(made-up|other)-word|postgres/);
  expect(screen).toMatch(/kvorumutl\s+check-engine/);
  expect(files.join()).toContain("kvorumutl check-engine");
});

it("sweeps over a list, with a new store for each point", async () => {
  const { report, files } = await compare(
    "--engines=memory",
    "--workloads=range",
    "--value-size=900,0",
    PACED,
  );
  expect(report.options.valueBytes).toBe("0, 900");
  // A range checks the length of each value.
  expect(report.workloads.map(({ name }) => name)).toEqual([
    "fill value-size=0",
    "fill value-size=900",
    "range value-size=0",
    "range value-size=900",
  ]);
  expect(report.runs).toHaveLength(4);
  expect(files.join()).toContain("range: rate");
  expect(files.join()).not.toContain("NaN");
});

it("reads an engine's counters from the metrics, and warns of a store that fits its cache", async () => {
  const { report, screen } = await compare(
    "--engines=leveldb",
    "--workloads=range-uncached",
    PACED,
  );
  const [before, after] = report.runs[0]!.counters!.memory_bytes!;
  expect(after).toBeGreaterThan(before);
  expect(screen).toMatch(/^fill\n {2}leveldb: memory /m);
  expect(screen).toContain("the store is too small for range-uncached");
});

it("runs a mix on contenders that differ in server flags", async () => {
  const { report, screen, files } = await compare(
    "--engines=lmdb,lmdb --cache-bytes 1 --auth-token=simple",
    "--workloads=put:1+range:3",
  );
  const runs = report.runs.filter(({ workload }) => workload === "put:1+range:3");
  expect(runs.map(({ target }) => target)).toEqual([
    "kvorum lmdb",
    "kvorum lmdb --cache-bytes=1 --auth-token=(hidden)",
  ]);
  expect(
    report.targets.map(({ commandLines }) => commandLines![0]!.includes("--cache-bytes=1")),
  ).toEqual([false, true]);
  for (const text of [screen, ...files]) expect(text).not.toContain("=simple");
  for (const { result } of runs) {
    // Six standard deviations of the number of puts.
    expect(Math.abs(result.writes - result.total / 4)).toBeLessThan(2.6 * Math.sqrt(result.total));
  }
});

it("writes a CPU profile for each contender", async () => {
  const directory = scratchDirectory("profiles");
  const flags = ["--engines=memory,memory", "--workloads=put", PACED];
  await compare(...flags, `--cpu-profile=${directory}`);
  for (const contender of ["kvorum-memory", "kvorum-memory-2"]) {
    const folder = join(directory, contender, "put");
    const profiles = readdirSync(folder).map((name) => readFileSync(join(folder, name), "utf8"));
    expect(profiles.join()).toContain('"callFrame"');
  }
});

it("sweeps an engine's last setting, or a server flag with numbers", async () => {
  const engines =
    "leveldb?cache=1MB&block=4KiB,64KiB,lmdb?values=plain,zstd,memory --cache-bytes 1,2";
  const targets = await targetsOf({ engines, "no-etcd": true });
  expect(targets.map(({ name, point }) => `${name}: ${point?.axis} ${point?.value}`)).toEqual([
    "kvorum leveldb?cache=1MB&block=4KiB: block 4KiB",
    "kvorum leveldb?cache=1MB&block=64KiB: block 64KiB",
    "kvorum lmdb?values=plain: values plain",
    "kvorum lmdb?values=zstd: values zstd",
    "kvorum memory --cache-bytes=1: --cache-bytes 1",
    "kvorum memory --cache-bytes=2: --cache-bytes 2",
  ]);
  const refused = (engines: string) => expect(targetsOf({ engines, "no-etcd": true })).rejects;
  await refused("leveldb?block=4KiB,1").toThrow(/^--engines .*block/);
  await refused("lmdb --cipher-suites=a,b").toThrow("%2C");
  await refused(`${SLOW}?url=12345,67890`).toThrow(/^--engines: entry 2 [^\d]*%2C$/);
});

it("sweeps two settings of an engine, or a setting that is not the last", async () => {
  const engines = "leveldb?block=4KiB,64KiB&cache=1MB,2MB,lmdb?values=plain,zstd --cache-bytes 1";
  const targets = await targetsOf({ engines, "no-etcd": true });
  expect(targets.map(({ name }) => name.slice("kvorum ".length))).toEqual([
    "leveldb?block=4KiB&cache=1MB",
    "leveldb?block=4KiB&cache=2MB",
    "leveldb?block=64KiB&cache=1MB",
    "leveldb?block=64KiB&cache=2MB",
    "lmdb?values=plain --cache-bytes=1",
    "lmdb?values=zstd --cache-bytes=1",
  ]);
  expect(targets[2]!.point).toEqual({
    axis: "cache",
    value: "1MB",
    curve: "kvorum leveldb?block=64KiB&cache",
    outer: { axis: "block", value: "64KiB", curve: "kvorum leveldb?block&cache" },
  });
});

it("sweeps over two lists, of ranges and of names", async () => {
  // The heat maps need a closed loop. It counts late calls too, so that a stall leaves it some.
  const { measure } = Tally.prototype;
  vi.spyOn(Tally.prototype, "measure").mockImplementation(function (this: Tally, startMs, endMs) {
    measure.call(this, startMs, endMs, "begins");
  });
  const lists = ["--value-size=10-900,50", "--distribution=zipfian,latest"];
  const { report, screen, files } = await compare("--engines=memory", "--workloads=put", ...lists);
  expect(report.options).toMatchObject({
    valueBytes: "10-900, 50",
    distribution: "zipfian, latest",
  });
  expect(report.runs).toHaveLength(4);
  expect(screen).toMatch(/--distribution +zipfian +latest\n10-900 +1\.00x +\S+x\n50 /);
  expect(files.join()).toContain("Heat maps");
  expect(files.join()).not.toContain("NaN");
});

it("plots each figure over a swept setting", () => {
  const { engines } = REPORTS;
  const targets = engines.targets.map((target, i) => ({
    ...target,
    point: i === 0 ? undefined : { axis: "block", value: `${i}KiB`, curve: "leveldb?block" },
  }));
  const [, plots = ""] = /Sweep over block<\/h2>(.*?)<\/figure>/s.exec(
    renderHtml({ ...engines, targets }),
  )!;
  expect(plots).toMatch(/lmdb.*leveldb\?block.*commits of one.*1KiB.*2KiB/s);
  expect(plots.match(/<circle/g)).toHaveLength(4);
});

it("does not quote the rest of a setting that has a comma", async () => {
  const refusal = targetsOf({ engines: `${SLOW}?url=db://app:made,up-word@db`, "no-etcd": true });
  await expect(refusal).rejects.toThrow(/^--engines: entry 2 is no storage engine\. [^@]*%2C$/);
});

it.each([1, 2])("merges the slices of %d generator processes into one run", async (processes) => {
  const flags = ["--engines=memory,memory", "--workloads=put", `--processes=${processes}`];
  const { report, screen } = await compare(...flags);
  expect(report.runs).toHaveLength(2);
  for (const { result } of report.runs) {
    // Without a warm-up every call counts, also those that end a slice.
    expect(result.count).toBe(result.writes);
    expect(result.seconds).toBeGreaterThan(0.3);
  }
  expect(screen).not.toContain("check-engine");
});

it("leaves out a default engine that can't be loaded, but not one that was named", async () => {
  const printed = captureOutput();
  const targets = await targetsOf({ "no-etcd": true });
  expect(targets.map(({ backend }) => backend)).toEqual(["lmdb", "leveldb"]);
  expect(printed()).toContain("sqlite is left out");
  await expect(targetsOf({ engines: "lmdb,sqlite" })).rejects.toThrow("--engines sqlite can't");
});

it("suspends no cluster, and no servers that don't fit on the machine together", async () => {
  const printed = captureOutput();
  const chosen = async (storeBytes: number) => {
    const footprint = { directory: tmpdir(), servers: 2, load: DEFAULT_LOAD, storeBytes };
    const settings = await interleaved(settingsOf([1, 3], []), footprint);
    return settings.map(({ interleaving }) => interleaving);
  };
  expect(await chosen(1e3)).toEqual(["slices", "servers"]);
  expect(await chosen(1e15)).toEqual(["servers", "servers"]);
  expect(printed()).toContain("so they run one at a time");
});
