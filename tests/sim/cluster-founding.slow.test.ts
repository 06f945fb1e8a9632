import { beforeAll } from "vitest";
import { backupLimits } from "../../packages/backup/src/limits.ts";
import { codeArchiveInThisThread } from "./cluster/backed-up-cluster.ts";
import { runFoundingSeed } from "./cluster/run-founding-seed.ts";
import { describeSeeds } from "./cluster/seeds.ts";

codeArchiveInThisThread();

// Each restore would otherwise wait for 30 seconds. cluster-owner.slow.test.ts has the real times.
beforeAll(() => {
  const before = { ...backupLimits };
  const shorter = { signIntervalMs: 2_000, ownerCheckIntervalMs: 3_000, signStillMs: 8_000 };
  Object.assign(backupLimits, shorter);
  return () => void Object.assign(backupLimits, before);
});

/** Members that look empty: behind shared names, below unmounted volumes, and beside a backup. */
describeSeeds({
  name: "the founding of a simulated cluster",
  run: runFoundingSeed,
  hasDamage: false,
  seeds: 2,
  preferredSeeds: [1, 3, 4, 7, 8],
  replayed: { path: "restored", sizes: [3] },
  paths: [
    "waits at a name",
    "waits at a balancer",
    "listed by host names",
    "waits beside a stranger",
    "waits beside the backup: no flag",
    "waits beside the backup: target down",
    "waits beside the backup: one share",
    "waits beside the backup: all shares",
    'crash after "restoring from the backup"',
    'crash after "founding a cluster from the backup"',
    "restored again",
    "a volume appears",
    "founder's volume appears",
    "waits at a growing archive",
    "waits at a damaged archive",
  ],
});
