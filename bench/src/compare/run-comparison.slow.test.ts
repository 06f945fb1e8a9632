import { expect, it } from "vitest";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { findWorkloads } from "../workloads/catalogue.ts";
import type { ComparisonOptions } from "./comparison-session.ts";
import { runComparison } from "./run-comparison.ts";
import { kvorumTarget } from "./servers/target.ts";
import { settingsOf } from "./settings.ts";

const load = { ...DEFAULT_LOAD, connections: 3, streams: 5, keyCount: 300 };

/** A cluster keeps its leader, even if a busy machine stalls that for some seconds. */
const LONG_ELECTION_TIMEOUT = "--election-timeout=10000";

async function options(changes: Partial<ComparisonOptions>): Promise<ComparisonOptions> {
  return {
    kind: "compare",
    command: "a test",
    targets: [await kvorumTarget("memory")],
    settings: [],
    rounds: 1,
    isSecure: false,
    isInterrupted: () => false,
    load: { ...load, warmupSeconds: 0.05, seconds: 0.15 },
    onStep: () => undefined,
    ...changes,
  };
}

it("measures three members behind TLS, at the leader and at a follower", async () => {
  // One cluster serves all rows. The next test has one for each.
  const settings = settingsOf([3], findWorkloads(["put", "range"])).map((setting) => ({
    ...setting,
    isIsolated: false,
  }));
  const targets = [await kvorumTarget(`memory ${LONG_ELECTION_TIMEOUT}`)];
  const comparison = await runComparison(await options({ settings, targets, isSecure: true }));
  expect(comparison.failures).toEqual([]);
  expect(comparison.runs.map(({ workload }) => workload).sort()).toEqual(
    comparison.workloads.map(({ name }) => name).sort(),
  );
  for (const { result } of comparison.runs) {
    // On a machine that is busy enough a cluster elects, which the report must tell.
    const faults = Object.keys(result.errors).filter((fault) => !fault.includes("elected"));
    expect(faults).toEqual([]);
    expect(result.total).toBeGreaterThan(0);
  }
  const [line] = comparison.targets[0]!.commandLines!;
  expect(line).toContain("m0=https://127.0.0.1:");
  expect(line).toContain("--peer-client-cert-auth");
});

it("puts a distance between members, which no write can shorten, and reports it", async () => {
  const settings = settingsOf([3], findWorkloads(["put"]));
  const targets = [await kvorumTarget(`memory ${LONG_ELECTION_TIMEOUT}`)];
  // An open loop without a warm-up has the latency of every call, however late that ends.
  const paced = { ...load, ratePerSecond: 100, warmupSeconds: 0, seconds: 0.15 };
  const comparison = await runComparison(
    await options({ settings, targets, load: paced, roundTripMs: 40 }),
  );
  expect(comparison).toMatchObject({ failures: [], options: { roundTripMs: 40 } });
  const measured = comparison.runs.filter(({ result }) => result.total > 0);
  expect(measured).not.toEqual([]);
  // A slow machine can't break this bound.
  for (const { result } of measured) expect(result.latency.p50Us).toBeGreaterThan(39_000);
});

it("measures starts on an empty directory, with the processor time of the started servers", async () => {
  const settings = settingsOf([1], findWorkloads(["start"]));
  const targets = [await kvorumTarget("lmdb")];
  const { runs, failures } = await runComparison(await options({ settings, targets }));
  expect(failures).toEqual([]);
  const [{ cpuSeconds, result }] = runs as [(typeof runs)[0]];
  expect([result.unit, result.count, result.errors]).toEqual(["starts", 5, {}]);
  expect(result.figures.readyMs).toBeGreaterThan(0);
  if (process.platform !== "linux") return;
  expect(cpuSeconds).toBeCloseTo((result.figures.startCpuMs! * 5) / 1000);
});

it("ends when it is interrupted, and says that it was", async () => {
  let steps = 0;
  const settings = settingsOf([1], findWorkloads(["put", "range"]));
  const interrupted = await options({
    settings,
    isInterrupted: () => steps >= 2,
    onStep: () => void steps++,
  });
  const comparison = await runComparison(interrupted);
  expect(comparison.runs.map(({ workload }) => workload)).toEqual(["put"]);
  expect(comparison.failures.map(({ reason }) => reason)).toEqual([
    "interrupted after 2 of 5 steps",
  ]);
});

it("goes on without a server that does not start", async () => {
  const [good, bad] = [await kvorumTarget("memory"), await kvorumTarget("memory")];
  const broken = { ...bad, name: "broken", args: [...bad.args, "--no-such-flag"] };
  const settings = settingsOf([1], findWorkloads(["put"]));
  const comparison = await runComparison(await options({ targets: [broken, good], settings }));
  expect(comparison.runs.map(({ target }) => target)).toEqual(["kvorum memory"]);
  expect(comparison.failures).toMatchObject([{ workload: "start", target: "broken" }]);
  expect(comparison.failures[0]!.reason).toContain("no-such-flag");
});
