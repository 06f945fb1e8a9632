import { fileURLToPath } from "node:url";
import { expect, it } from "vitest";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { findWorkloads } from "../workloads/catalogue.ts";
import { overwrite } from "../workloads/maintenance/compaction.ts";
import type { Workload } from "../workloads/workload.ts";
import { runComparison } from "./run-comparison.ts";
import { kvorumTarget } from "./servers/target.ts";
import { settingsOf } from "./settings.ts";

/** Negative controls. Their bounds follow from the engines' delays, so no slow machine breaks them. */

const SLOW = fileURLToPath(new URL("../../testdata/slow-engine.mjs", import.meta.url));

async function compare(engines: readonly string[], workloads: readonly Workload[], seconds = 0.3) {
  const { runs, failures } = await runComparison({
    kind: "compare",
    command: "a test",
    rounds: 1,
    isSecure: false,
    targets: await Promise.all(engines.map(kvorumTarget)),
    settings: settingsOf([1], workloads).map((one) => ({
      ...one,
      // Only the cache's hit ratio is read from this row.
      rows: one.rows.map((row) =>
        row.name === "range" ? { ...row, load: { seconds: 0.1 } } : row,
      ),
      interleaving: "slices",
    })),
    load: { ...DEFAULT_LOAD, connections: 2, streams: 5, keyCount: 30, warmupSeconds: 0, seconds },
    isInterrupted: () => false,
    onStep: () => undefined,
  });
  expect(failures).toEqual([]);
  for (const { result } of runs) expect(result.errors).toEqual({});
  return (workload: string) =>
    runs.filter((run) => run.workload === workload).map(({ result }) => result);
}

it("puts an engine with slow reads last in engine reads, which no cache serves", async () => {
  const reads = findWorkloads(["range", "range-uncached"]);
  const results = await compare([SLOW, `${SLOW}?read=40`], reads, 1);
  const [quick, slow] = results("range-uncached");
  expect(slow!.ratePerSecond).toBeLessThanOrEqual(1000 / 40);
  expect(slow!.ratePerSecond).toBeLessThan(quick!.ratePerSecond);
  const hitRatios = (name: string) => results(name).map(({ figures }) => figures.cacheHitRatio);
  expect(hitRatios("range-uncached")).toEqual([0, 0]);
  expect(hitRatios("range")).toEqual([1, 1]);
});

it("puts an engine with slow commits last in writes, though it acknowledges them at once", async () => {
  // The puts are counted: in a fixed time, a server that stalls would acknowledge none.
  const put = { ...findWorkloads(["put"])[0]!, run: overwrite(100).run };
  const results = await compare([SLOW, `${SLOW}?commit=80`], [put]);
  const [quick, slow] = results("put");
  expect(slow!.ratePerSecond).toBeLessThanOrEqual(1000 / 80);
  expect(slow!.ratePerSecond).toBeLessThan(slow!.figures.acknowledgedPerSecond!);
  expect(slow!.ratePerSecond).toBeLessThan(quick!.ratePerSecond);
});

it("gives a workload the same store whatever ran before it", async () => {
  // The size of a snapshot shows every write that the store has seen.
  const sizeAfter = async (before: readonly string[]) => {
    const results = await compare(["memory"], findWorkloads([...before, "snapshot-save"]));
    return results("snapshot-save")[0]!.figures.snapshotBytes;
  };
  expect(await sizeAfter(["put"])).toBe(await sizeAfter([]));
});

it("keeps the commits of a module out of the pauses, where its timers would run on", async () => {
  const results = await compare([`${SLOW}?commit=1`, "memory"], findWorkloads(["put"]), 0.2);
  // Slices would end with their last response, a little later.
  expect(results("put").map(({ seconds }) => seconds)).toEqual([0.2, 0.2]);
});
