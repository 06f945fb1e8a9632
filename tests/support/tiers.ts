/**
 * There are two tiers, the quick one and the full one. The name of a file says where it runs:
 *
 *   NAME.test.ts        in both
 *   NAME.slow.test.ts   in the full tier, since it takes more than 3 CPU seconds
 *   NAME.kit.test.ts    in the full tier, if the conformance kit has changed
 */

export const KIT_FILES = "**/*.kit.test.ts";

/**
 * The patterns of the files that a tier leaves out. Without a tier, all files run.
 * @throws Error for an unknown tier
 */
export function leftOutOf(tier: string | undefined): string[] {
  if (!tier || tier === "full") return [];
  if (tier === "quick") return ["**/*.slow.test.ts", KIT_FILES];
  throw new Error(`KVORUM_TEST_TIER=${tier}: use quick or full`);
}

/** These get a process of their own: they mock modules, or count what native libraries hold. */
export const ISOLATED = [
  "bench/src/commands/compare.slow.test.ts",
  "bench/src/commands/golden.test.ts",
  "packages/backends/src/shared/lifecycle/idle-check.slow.test.ts",
  "packages/backends/src/shared/prefetch/read-ahead.slow.test.ts",
  "packages/backends/src/shared/commit/unsynced-store.slow.test.ts",
  "packages/backends/src/shared/os/directory-lock.refusal.test.ts",
  "packages/backends/src/engines/lmdb/environment.test.ts",
  "packages/backends/src/engines/lmdb/commit/exit-gate.slow.test.ts",
  "packages/backends/src/engines/lmdb/format/tree-walk.test.ts",
  "packages/backends/src/engines/lmdb/commit/start-commits.test.ts",
  "packages/backends/src/engines/sqlite/commit/checkpoints.test.ts",
  "packages/backends/src/engines/sqlite/commit/wal.slow.test.ts",
  "packages/backends/src/engines/sqlite/library.test.ts",
  "packages/rocksdb/src/disk-pace.test.ts",
  "packages/rocksdb/src/engine.slow.test.ts",
  "packages/rocksdb/src/recovery/held-files.test.ts",
  "packages/rocksdb/src/format/read-ahead.test.ts",
  "tests/integration/rocksdb-conformance.slow.test.ts",
];
