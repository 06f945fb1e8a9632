import { expect, it } from "vitest";
import { lateWatch } from "../large/late-watch.ts";
import { findPhases } from "../large/phases.ts";
import { watchedChanges } from "../large/watched.ts";
import { DEFAULT_LOAD } from "../load/load-options.ts";
import { Population } from "../objects/population.ts";
import { StoredObjects } from "../objects/stored-objects.ts";
import { renderText } from "../report/render.ts";
import { runStore, storeSetting } from "./run-store.ts";
import { kvorumTarget } from "./servers/target.ts";

// Starts three servers, of which one is killed.
it("fills a store with a cluster's objects, reads, restarts and changes it", async () => {
  const shorter = [watchedChanges(3_000), lateWatch(2_000)];
  const names = "list,watched,late-watch,crash,follower";
  const phases = findPhases(names, 0.05, { isTimeLapse: true }).map(
    (phase) => shorter.find(({ name }) => name === phase.name) ?? phase,
  );
  const population = await Population.load();
  const kept: number[] = [];
  const comparison = await runStore(
    {
      kind: "kubernetes",
      command: "a test",
      targets: [await kvorumTarget("lmdb")],
      settings: [storeSetting(phases)],
      rounds: 1,
      isSecure: false,
      load: { ...DEFAULT_LOAD, connections: 3, streams: 5, warmupSeconds: 0.1, seconds: 0.3 },
      isInterrupted: () => false,
      onStep: () => undefined,
      described: { data: "3 MB" },
    },
    {
      phases,
      share: () => ({ objects: new StoredObjects(population), sizeBytes: 3e6 }),
      keep: ({ runs }) => kept.push(runs.length),
    },
  );
  expect(comparison.failures).toEqual([]);
  expect(comparison.runs.map(({ workload }) => workload)).toEqual([
    "fill",
    "list",
    "updates",
    "watched",
    "late-watch",
    "crash",
    "follower",
  ]);
  for (const { result } of comparison.runs) expect(result.errors).toEqual({});
  expect(kept).toEqual([1, 2, 3, 4, 5, 6, 7]);
  const updated = comparison.runs[2]!.result;
  expect(updated.total).toBe(1_500);
  expect(updated.figures.longestCompactionMs).toBeGreaterThan(0);
  expect(comparison.runs[3]!.result.figures.eventP99Us).toBeGreaterThan(0);
  expect(comparison.runs[4]!.result.figures.catchUpMs).toBeGreaterThan(0);
  expect(comparison.runs[6]!.result.figures.timesCopy).toBeGreaterThan(0);
  const [filled] = comparison.runs;
  expect(filled!.result.figures.dataBytes).toBeGreaterThan(3e6);
  expect(renderText(comparison, undefined)).toMatch(/3 MB\s+lmdb/);
  if (process.platform === "linux") expect(filled!.anonymousPeakBytes).toBeGreaterThan(1e6);
}, 180_000);
