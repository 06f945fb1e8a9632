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
 * - guard: the slow files that guard data. CI runs them all.
 * - sample: the other slow files. CI runs as many as it has time for.
 * - runtime: files that run a second time, in the archive's Node.
 *
 * A file is slow if it has an entry in test-costs.ts, or is in one of `PROCESS_FOLDERS`.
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
  "packages/backends/src/engines/memory/engine.test.ts",
  "packages/backup/src/model.test.ts",
  "packages/mvcc/src/store.model.test.ts",
  "packages/mvcc/src/watch/watch-hub.model.test.ts",
  "packages/raft/src/simulation.test.ts",
  "packages/server/src/operations/adopt/histories.test.ts",
  "packages/server/src/data-dir/wal/crash.test.ts",
  "tests/e2e/kill.test.ts",
  "tests/integration/differential.test.ts",
];

/** A slow file guards data if its path has one of these words, so a new one needs no entry. */
const GUARD_WORDS =
  /\b(kills?|crash(es)?|power|torn|faults|adopt(ion)?|way-back|conver(t|sion)|backups?|restore|repair|released|mutants|install)\b|\/engine\.test/;

/** These guard data, too, but their paths don't say so. */
export const GUARD = [
  "packages/backends/src/snapshot/boltfile/etcd.test.ts",
  "packages/ctl/src/utl/data-dir-verbs.test.ts",
  "packages/mvcc/src/compaction/compactor.test.ts",
  "packages/mvcc/src/recovery/checkpoint/checkpointer.model.test.ts",
  "packages/mvcc/src/recovery/digest.model.test.ts",
  "packages/server/src/operations/salvage/switch-history.test.ts",
  "packages/server/src/state-machine/store/received-files.test.ts",
  "packages/server/src/state-machine/store/store-digest.test.ts",
  "packages/server/src/data-dir/snapshot/etcdutl.test.ts",
  "tests/cluster/force-new-cluster.test.ts",
  "tests/cluster/kube-apiserver.test.ts",
  "tests/cluster/uncommitted-tail.test.ts",
  "tests/e2e/accept-property.test.ts",
  "tests/e2e/accept.test.ts",
  "tests/e2e/from-etcd.test.ts",
  "tests/e2e/s3-target.test.ts",
  "tests/e2e/stopped-snapshot.test.ts",
  "tests/package/identity.test.ts",
  "tests/package/release.test.ts",
];

/**
 * These look like guards by their path or their code, but are only sampled, each for a reason.
 * tiers.test.ts fails for such a file that is in neither list.
 */
export const NOT_GUARD: Readonly<Record<string, string>> = {
  "packages/backends/src/engines/memory/disk.test.ts": "it tests the disk of the simulations",
  "packages/ctl/src/ctl/verbs.test.ts": "it tests the commands' arguments and output",
  "packages/ctl/src/utl/check-engine.test.ts": "it tests the command around the kit",
  "tests/cluster/lab.test.ts": "power-loss.test.ts restores a snapshot on each engine",
  "tests/e2e/auth.test.ts": "the backup tests restore users and roles",
  "tests/e2e/check-engine.test.ts": "each engine.test.ts has the kit, with fewer crashes",
  "tests/e2e/etcdctl.test.ts": "etcdutl.test.ts has etcd restore a snapshot",
  "tests/e2e/root-commands.test.ts": "the runtime tier always runs it",
  "tests/e2e/stand-in.test.ts": "it tests the commands under etcd's names",
};

/**
 * Files or folders: RocksDB, zstd, V8's flags, what depends on how Node ends its threads and writes
 * to its sockets, and the tests of durability and of equality with etcd.
 */
export const RUNTIME = [
  "packages/rocksdb/",
  "packages/backends/src/shared/scan/scan-thread.test.ts",
  "packages/backends/src/shared/compression/load-zstd.test.ts",
  "packages/backends/src/shared/compression/zstd.test.ts",
  "packages/backends/src/engines/lmdb/commit/exit-gate.test.ts",
  "packages/backends/src/snapshot/recordstream/codings.test.ts",
  "packages/grpc/src/feed.test.ts",
  "packages/server/src/api/gateway/stream-json-call.test.ts",
  "packages/server/src/replication/link/snapshot-exchange.test.ts",
  "packages/server/src/replication/peer/snapshot/snapshot.test.ts",
  "tests/cluster/repair.test.ts",
  "tests/e2e/cold-store.test.ts",
  "tests/e2e/kill.test.ts",
  "tests/e2e/power-loss.test.ts",
  "tests/e2e/root-commands.test.ts",
  "tests/e2e/typescript-engine.test.ts",
  "tests/integration/differential.test.ts",
  "tests/package/start.test.ts",
];

/** These get a process of their own: they mock modules, or count what native libraries hold. */
export const ISOLATED = [
  "bench/src/commands/compare.test.ts",
  "bench/src/commands/golden.test.ts",
  "packages/backends/src/shared/lifecycle/idle-check.test.ts",
  "packages/backends/src/shared/prefetch/read-ahead.test.ts",
  "packages/backends/src/shared/commit/unsynced-store.test.ts",
  "packages/backends/src/shared/os/directory-lock.refusal.test.ts",
  "packages/backends/src/engines/lmdb/environment.test.ts",
  "packages/backends/src/engines/lmdb/commit/exit-gate.test.ts",
  "packages/backends/src/engines/lmdb/format/tree-walk.test.ts",
  "packages/backends/src/engines/lmdb/commit/start-commits.test.ts",
  "packages/backends/src/engines/sqlite/commit/checkpoints.test.ts",
  "packages/backends/src/engines/sqlite/commit/wal.test.ts",
  "packages/backends/src/engines/sqlite/library.test.ts",
  "packages/rocksdb/src/disk-pace.test.ts",
  "packages/rocksdb/src/engine.test.ts",
  "packages/rocksdb/src/recovery/held-files.test.ts",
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

/** The one tier that has the file, apart from the runtime tier. */
export function tierOf(file: string): "quick" | "guard" | "sample" {
  if (costOf(file) === 0 || QUICK.includes(file)) return "quick";
  if (file in NOT_GUARD) return "sample";
  return GUARD_WORDS.test(file) || GUARD.includes(file) ? "guard" : "sample";
}

/**
 * Files of the sample tier that together take about `seconds` on two cores, and by their estimates never more.
 * @param sample any text; the same text draws the same files
 */
export function drawSample(files: readonly string[], sample: string, seconds: number): string[] {
  const rank = (file: string) =>
    createHash("sha256").update(`${sample} ${file}`).digest().readUInt32BE();
  const shuffled = files
    .filter((file) => tierOf(file) === "sample")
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
  if (!tier || tier === "full") return [];
  const files = allTestFiles();
  if (tier === "quick" || tier === "guard") return files.filter((file) => tierOf(file) !== tier);
  if (tier === "runtime") {
    return files.filter((file) => !RUNTIME.some((path) => file.startsWith(path)));
  }
  if (tier !== "sample") {
    throw new Error(`KVORUM_TEST_TIER=${tier}: use quick, guard, sample, runtime or full`);
  }
  const seconds = Number(env.KVORUM_TEST_SECONDS);
  if (!(seconds > 0)) {
    throw new Error(`a sample's length is a number of seconds, not "${env.KVORUM_TEST_SECONDS}"`);
  }
  const drawn = drawSample(files, env.KVORUM_TEST_SAMPLE ?? "", seconds);
  return files.filter((file) => !drawn.includes(file));
}
