import { createHash } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/**
 * Which test files run when. The name of a file gives its tier:
 *
 *   NAME.test.ts         quick   `npm test`
 *   NAME.guard.test.ts   guard   slow, and guards data or access; CI runs them all
 *   NAME.slow.test.ts    sample  the other slow files; CI runs as many as it has time for
 *   NAME.kit.test.ts     kit     tests the conformance kit; CI runs them when the kit has changed
 *
 * A file is slow if it takes more than 3 CPU seconds.
 */

export type Tier = "quick" | "guard" | "sample" | "kit";

const root = fileURLToPath(new URL("../..", import.meta.url));

/** These get a process of their own: they mock modules, or count what native libraries hold. */
export const ISOLATED = [
  "bench/src/commands/compare.slow.test.ts",
  "bench/src/commands/golden.test.ts",
  "packages/backends/src/shared/lifecycle/idle-check.slow.test.ts",
  "packages/backends/src/shared/prefetch/read-ahead.slow.test.ts",
  "packages/backends/src/shared/commit/unsynced-store.slow.test.ts",
  "packages/backends/src/shared/os/directory-lock.refusal.test.ts",
  "packages/backends/src/engines/lmdb/environment.test.ts",
  "packages/backends/src/engines/lmdb/commit/exit-gate.guard.test.ts",
  "packages/backends/src/engines/lmdb/format/tree-walk.test.ts",
  "packages/backends/src/engines/lmdb/commit/start-commits.test.ts",
  "packages/backends/src/engines/sqlite/commit/checkpoints.test.ts",
  "packages/backends/src/engines/sqlite/commit/wal.slow.test.ts",
  "packages/backends/src/engines/sqlite/library.test.ts",
  "packages/rocksdb/src/disk-pace.test.ts",
  "packages/rocksdb/src/engine.guard.test.ts",
  "packages/rocksdb/src/recovery/held-files.test.ts",
  "packages/rocksdb/src/format/read-ahead.test.ts",
  "tests/integration/rocksdb-conformance.guard.test.ts",
];

export function allTestFiles(): string[] {
  const packages = readdirSync(join(root, "packages"), { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => `packages/${name}/src`);
  return [...packages, "bench/src", "tests"].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".test.ts"))
      .map((name) => `${folder}/${name}`),
  );
}

export function tierOf(file: string): Tier {
  const tag = /\.(guard|slow|kit)\.test\.ts$/.exec(file)?.[1] ?? "quick";
  return tag === "slow" ? "sample" : (tag as Tier);
}

/**
 * Draws `count` files of the sample tier.
 * @param sample any text; the same text draws the same files
 */
export function drawSample(files: readonly string[], sample: string, count: number): string[] {
  const rank = (file: string) =>
    createHash("sha256").update(`${sample} ${file}`).digest().readUInt32BE();
  return files
    .filter((file) => tierOf(file) === "sample")
    .sort((a, b) => rank(a) - rank(b))
    .slice(0, count);
}

/**
 * The files that are not in the tier that KVORUM_TEST_TIER names. Without one, all files run.
 * @throws Error for an unknown tier, or a sample without a size
 */
export function filesLeftOut(env: NodeJS.ProcessEnv): string[] {
  const tier = env.KVORUM_TEST_TIER;
  if (!tier || tier === "full") return [];
  const files = allTestFiles();
  if (tier === "quick" || tier === "guard" || tier === "kit") {
    return files.filter((file) => tierOf(file) !== tier);
  }
  if (tier !== "sample") {
    throw new Error(`KVORUM_TEST_TIER=${tier}: use quick, guard, sample, kit or full`);
  }
  const count = Number(env.KVORUM_TEST_FILES);
  if (!(count > 0)) {
    throw new Error(`a sample's size is a number of files, not "${env.KVORUM_TEST_FILES}"`);
  }
  const drawn = drawSample(files, env.KVORUM_TEST_SAMPLE ?? "", count);
  return files.filter((file) => !drawn.includes(file));
}
