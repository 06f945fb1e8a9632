import { createHash } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { CPU_SECONDS } from "./test-costs.js";

/**
 * Which test files run when. Paths are relative to the repository's root; tests/tidy.test.ts fails
 * if a list names a file that is gone.
 *
 * - quick: `npm test`. All files that are not slow.
 * - slow: files with an entry in test-costs.ts, and new files in `PROCESS_FOLDERS`. CI runs a sample.
 * - runtime: files that run a second time, in the archive's Node.
 */

const root = fileURLToPath(new URL("../..", import.meta.url));

/** Their tests start members, browsers or npm. */
const PROCESS_FOLDERS = /^tests\/(?!sim\/|support\/)[^/]+\//;
/** The estimate for a file in those folders that test-costs.ts doesn't list. */
const UNMEASURED_CPU_SECONDS = 20;
/** What two cores deliver while tests also wait for disks, elections and the last file. */
const CPU_SECONDS_PER_SECOND = 1.4;

/** Slow, but in the quick tier: a change that breaks one of these must be noticed at once. */
export const QUICK = [
  "packages/backends/src/leveldb/engine.test.ts",
  "packages/backends/src/lmdb/engine.test.ts",
  "packages/backends/src/memory/engine.test.ts",
  "packages/backends/src/sqlite/engine.test.ts",
  "packages/backup/src/model.test.ts",
  "packages/mvcc/src/store.model.test.ts",
  "packages/mvcc/src/watch/watch-hub.model.test.ts",
  "packages/raft/src/simulation.test.ts",
  "packages/rocksdb/src/engine.test.ts",
  "packages/server/src/adopt/histories.test.ts",
  "packages/server/src/storage/wal/crash.test.ts",
  "tests/cluster/faults.test.ts",
  "tests/e2e/kill.test.ts",
  "tests/integration/differential.test.ts",
  "tests/released/data-directories.test.ts",
];

/**
 * Files or folders: RocksDB, zstd, what depends on how Node ends its threads and writes to its
 * sockets, and the tests of durability and of equality with etcd.
 */
export const RUNTIME = [
  "packages/rocksdb/",
  "packages/backends/src/scan/scan-thread.test.ts",
  "packages/backends/src/compression/load-zstd.test.ts",
  "packages/backends/src/compression/zstd.test.ts",
  "packages/backends/src/lmdb/commit/exit-gate.test.ts",
  "packages/backends/src/recordstream/codings.test.ts",
  "packages/grpc/src/feed.test.ts",
  "packages/server/src/gateway/stream-json-call.test.ts",
  "packages/server/src/membership/snapshot-exchange.test.ts",
  "packages/server/src/peer/snapshot/snapshot.test.ts",
  "tests/e2e/cold-store.test.ts",
  "tests/e2e/kill.test.ts",
  "tests/e2e/power-loss.test.ts",
  "tests/e2e/root-commands.test.ts",
  "tests/integration/differential.test.ts",
];

/** These get a process of their own: they mock modules, or count what native libraries hold. */
export const ISOLATED = [
  "bench/src/commands/compare.test.ts",
  "packages/backends/src/lifecycle/idle-check.test.ts",
  "packages/backends/src/lifecycle/open-with-fallback.test.ts",
  "packages/backends/src/prefetch/read-ahead.test.ts",
  "packages/backends/src/commit/unsynced-store.test.ts",
  "packages/backends/src/os/directory-lock.refusal.test.ts",
  "packages/backends/src/lmdb/environment.test.ts",
  "packages/backends/src/lmdb/commit/exit-gate.test.ts",
  "packages/backends/src/lmdb/format/page-set.test.ts",
  "packages/backends/src/lmdb/commit/start-commits.test.ts",
  "packages/backends/src/sqlite/commit/checkpoints.test.ts",
  "packages/backends/src/sqlite/commit/wal.test.ts",
  "packages/backends/src/sqlite/library.test.ts",
  "packages/rocksdb/src/disk-pace.test.ts",
  "packages/rocksdb/src/engine.test.ts",
  "packages/rocksdb/src/repair/held-files.test.ts",
  "packages/rocksdb/src/format/read-ahead.test.ts",
];

export function allTestFiles(): string[] {
  const packages = readdirSync(join(root, "packages"), { withFileTypes: true })
    .filter((entry) => entry.isDirectory() && entry.name !== "node_modules")
    .map(({ name }) => `packages/${name}/src`);
  return [...packages, "bench/src", "tests"].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".test.ts"))
      .map((name) => `${folder}/${name}`),
  );
}

/** The estimated CPU seconds of a slow file; 0 for one that is quick by itself. */
export function costOf(file: string): number {
  return CPU_SECONDS[file] ?? (PROCESS_FOLDERS.test(file) ? UNMEASURED_CPU_SECONDS : 0);
}

export function isQuick(file: string): boolean {
  return costOf(file) === 0 || QUICK.includes(file);
}

/**
 * Slow files that together take about `seconds` on two cores, and by their estimates never more.
 * @param sample any text; the same text draws the same files
 */
export function drawSample(files: readonly string[], sample: string, seconds: number): string[] {
  const rank = (file: string) =>
    createHash("sha256").update(`${sample} ${file}`).digest().readUInt32BE();
  const shuffled = files
    .filter((file) => !isQuick(file))
    .map((file) => ({ file, rank: rank(file) }))
    .sort((a, b) => a.rank - b.rank);
  const drawn: string[] = [];
  let budget = seconds * CPU_SECONDS_PER_SECOND;
  for (const { file } of shuffled) {
    // A single file can't be expected to keep more than one core busy.
    if (costOf(file) > Math.min(budget, seconds)) continue;
    budget -= costOf(file);
    drawn.push(file);
  }
  return drawn;
}

/**
 * The files that are not in the tier that KVORUM_TEST_TIER names. Without one, all files run.
 * @throws Error for an unknown tier, or a sample without a length
 */
export function filesLeftOut(env: NodeJS.ProcessEnv): string[] {
  const tier = env.KVORUM_TEST_TIER;
  if (!tier) return [];
  const files = allTestFiles();
  if (tier === "quick") return files.filter((file) => !isQuick(file));
  if (tier === "runtime") {
    return files.filter((file) => !RUNTIME.some((path) => file.startsWith(path)));
  }
  if (tier !== "sample") throw new Error(`KVORUM_TEST_TIER=${tier}: use quick, sample or runtime`);
  const seconds = Number(env.KVORUM_TEST_SECONDS);
  if (!(seconds > 0)) {
    throw new Error(`a sample's length is a number of seconds, not "${env.KVORUM_TEST_SECONDS}"`);
  }
  const drawn = drawSample(files, env.KVORUM_TEST_SAMPLE ?? "", seconds);
  return files.filter((file) => !drawn.includes(file));
}
