// The slow files of tests that a sample leaves out; tests/support/sample.ts says what a sample is.
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { root } from "./setup.mjs";

/**
 * A sample runs one of these, which take about the same processor time. Kills, power losses, faults, the
 * comparison with etcd and the conformance of each engine are in none: they run each time.
 */
const THIRDS = [
  [
    ...["cluster/slow-member", "cluster/lab", "cluster/leases", "cluster/ui", "cluster/quota"],
    ...["e2e/large-restore", "e2e/bad-start", "e2e/long-replies"],
    "packages/backends/src/sqlite/by-library",
    "packages/backends/src/partial-copy",
    "packages/server/src/state/received-files",
    "bench/src/workloads/workloads",
  ],
  [
    ...["cluster/snapshot-install", "cluster/certificates", "cluster/initial-check"],
    ...["cluster/v2", "package/release", "e2e/ctl-process", "e2e/cold-store"],
    "packages/backends/src/lmdb/by-library",
    "packages/backends/src/lmdb/verify",
    "bench/src/compare/run-store",
    "bench/src/commands/load",
  ],
  [
    ...["package/install", "cluster/small-limits", "cluster/leader-change", "ui/pages"],
    "packages/backends/src/leveldb/by-library",
    "packages/backends/src/define/sqlite-example",
    "packages/backends/src/load-engine",
    "packages/backends/src/sqlite/tree-scan",
    "packages/server/src/state/received-stores",
    "bench/src/compare/run-comparison",
  ],
];

/**
 * @param sample KVORUM_TEST_SAMPLE; without one nothing is left out
 * @returns paths from the root
 * @throws Error when one is no longer there
 */
export function leftOutOf(sample) {
  if (!sample) return [];
  const taken = createHash("sha256").update(sample).digest().readUInt32BE() % THIRDS.length;
  return THIRDS.filter((_, i) => i !== taken)
    .flat()
    .map((name) => {
      const path = `${/^(packages|bench)\//.test(name) ? "" : "tests/"}${name}.test.ts`;
      if (!existsSync(join(root, path))) throw new Error(`THIRDS names ${path}, which is gone`);
      return path;
    });
}
