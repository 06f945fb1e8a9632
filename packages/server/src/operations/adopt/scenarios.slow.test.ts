import { MemoryFileSystem } from "@kvorum/base";
import { scaled } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { dataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { fileEngine } from "../convert/testing/file-engine.ts";
import { PATHS } from "./testing/etcd-directory.ts";
import { Scenario, seedsToRun } from "./testing/scenario.ts";
import { etcdFinds, goBack, kvorumFinds, logOf } from "./testing/starts.ts";

/**
 * Seeded scenarios change hands between Kvorum and a model of etcd's start.
 * KVORUM_SEED=7 replays one, and KVORUM_SEEDS=2000 runs that many.
 */

const DEFAULT_SEEDS = Array.from({ length: scaled(12) }, (_, i) => i + 1);
const seeds = seedsToRun(DEFAULT_SEEDS);

async function begin(seed: number, owner: "etcd" | "Kvorum") {
  const fs = new MemoryFileSystem({ seed, hasJournal: false });
  const walDir = seed % 2 === 0 ? "/elsewhere" : undefined;
  const paths = dataDirPaths(PATHS.path, walDir);
  const engine = owner === "etcd" ? owner : fileEngine("new", fs);
  const scenario = await Scenario.write({ fs, paths, seed, owner: engine });
  const { term, commit, applied, log: entries } = scenario;
  const hardState = { term, vote: 1n, commit };
  const log = logOf({ hardState, snapshot: { index: 0, term: 0 }, entries }, applied);
  return { fs, walDir, scenario, log };
}

test.each(seeds)("seed %i: Kvorum's log is the same there and back, twice", async (seed) => {
  const { fs, walDir, scenario, log } = await begin(seed, "Kvorum");
  const story = scenario.events.join(", ");
  await goBack(fs, { walDir, isDryRun: true });
  // Half of the members don't start again before they go.
  const first = await (seed % 4 < 2 ? kvorumFinds : etcdFinds)(fs, walDir);
  expect(first, story).toMatchObject(log);
  for (const finds of [etcdFinds, kvorumFinds, etcdFinds, kvorumFinds]) {
    expect(await finds(fs, walDir), `${finds.name} after ${story}`).toEqual(first);
  }
});

test.each(seeds)("seed %i: etcd's log is adopted without what was replaced", async (seed) => {
  const { fs, walDir, scenario, log } = await begin(seed, "etcd");
  const adopted = await kvorumFinds(fs, walDir);
  expect(adopted, scenario.events.join(", ")).toMatchObject(log);
  expect(await etcdFinds(fs, walDir)).toEqual(adopted);
});

test("the default seeds reach every kind of event", async () => {
  const events = new Set<string>();
  for (const seed of DEFAULT_SEEDS) {
    const { scenario } = await begin(seed, seed % 2 === 0 ? "etcd" : "Kvorum");
    for (const event of scenario.events) events.add(event);
  }
  expect([...events].sort()).toEqual([
    "--force-new-cluster",
    "leader change",
    "lost snapshot",
    "overwritten tail",
    "own snapshot",
    "received snapshot",
    "snapshots out of order",
    "uninstalled snapshot",
  ]);
});
