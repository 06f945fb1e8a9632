import { expect, onTestFinished, test, vi } from "vitest";
import { backupLimits } from "../../packages/backup/src/limits.ts";
import { Fence } from "../../packages/backup/src/owner/fence.ts";
import { codeArchiveInThisThread } from "./cluster/backed-up-cluster.ts";
import { runOwnerSeed } from "./cluster/run-owner-seed.ts";
import { describeSeeds } from "./cluster/seeds.ts";

codeArchiveInThisThread();

describeSeeds({
  name: "two simulated clusters at one archive",
  run: runOwnerSeed,
  hasDamage: false,
  seeds: 7,
  preferredSeeds: [1, 2, 3, 4, 5, 8, 9],
  replayed: { path: "", sizes: [] },
  paths: [
    "a drill waits: leader cut off",
    "a drill waits: no quorum",
    "a drill waits: target down",
    "one of two successors wins",
    "fenced by a peer's word",
    "emptied for the newer state",
    "claimed for the older state",
    "serves on behind a fence",
  ],
});

const LEADER_CUT_OFF = 1;
const SOME_CUT_OFF = 4;

test("it catches a planted bug: only the leader signs", async () => {
  const { ownerCheckIntervalMs } = backupLimits;
  Object.assign(backupLimits, { ownerCheckIntervalMs: 3_600_000 });
  onTestFinished(() => void Object.assign(backupLimits, { ownerCheckIntervalMs }));
  const run = runOwnerSeed(LEADER_CUT_OFF, { hasDamage: false });
  await expect(run).rejects.toThrow("a drill has taken the archive over");
});

test("it catches a planted bug: a member doesn't tell its peers of the fence", async () => {
  const silent = vi.spyOn(Fence.prototype, "reason", "get").mockReturnValue(undefined);
  onTestFinished(() => silent.mockRestore());
  await expect(runOwnerSeed(SOME_CUT_OFF, { hasDamage: false })).rejects.toThrow("serves revision");
});
