import { join } from "node:path";
import type { Op } from "@kvorum/backends";
import { BackendError, lockDirectory } from "@kvorum/backends";
import { readBoltFile, verifySnapshotFile } from "@kvorum/backends/boltfile";
import {
  cleanUpAfter,
  equalBytes,
  type File,
  type FileSystem,
  goQuote,
  hexId,
  type LogIndex,
  syncNames,
  utf8,
  utf8Text,
} from "@kvorum/base";
import { decodeMetaRevision, encodeRevisionKey, SCHEDULED_COMPACT_KEY } from "@kvorum/mvcc";
import { ConfChangeType, type ConfState, type Entry, encodeConfChange } from "@kvorum/raft";
import { memberToJson } from "../../shared/cluster/cluster-member.ts";
import { etcdVersion, majorMinor, minorOf } from "../../shared/config/version.ts";
import { type DataDir, openDataDir } from "../data-dir.ts";
import { type DataDirPaths, dataDirPaths, pathWithin, restoringPath } from "../data-dir-paths.ts";
import { writeJumpMark } from "../revision-jump.ts";
import { SnapStore } from "../snap-files/snap-store.ts";
import { StorageError } from "../storage-error.ts";
import { storedEngineOf } from "../stores/engine-file.ts";
import { writePosition } from "../stores/position.ts";
import { hasWal } from "../wal/read-wal.ts";
import { FOUNDING_TERM } from "../wal/records.ts";
import { segmentName } from "../wal/segment-name.ts";
import { Wal } from "../wal/wal.ts";
import { asStorageError } from "./as-storage-error.ts";
import { fillStore, withCheckpoint } from "./fill-store.ts";
import { type ImportReport, importBolt, requireCountable } from "./import-bolt.ts";
import { openSnapshot } from "./open-snapshot.ts";
import {
  checkRestoreOptions,
  type NewCluster,
  type RestoreOptions,
  requireEmptyDirectories,
} from "./restore-options.ts";

export interface RestoreReport extends ImportReport {
  /** The cluster that the data dir belongs to now. */
  readonly cluster: NewCluster;
}

export type Put = Op & { readonly value: Uint8Array };

/**
 * Makes a data dir from a snapshot, for one member of a new cluster: the snapshot's keys, leases,
 * alarms and users, the members of `initialCluster`, and a WAL that holds one conf change for each
 * of them. The counterpart of `etcdutl snapshot restore`, into any engine.
 *
 * Everything is built in `<data-dir>/restoring`, and `member` is moved into place at the end, so a
 * partial restore is never mistaken for a member's data. On failure `restoring` is removed; if a
 * kill leaves it behind, no member starts there.
 * @throws StorageError "INVALID" | "EXISTS" | "NO_SPACE" | "IO"; BackendError "FORMAT" when the
 *   snapshot is damaged or its hash is missing or wrong, with etcd's text; those of the engine
 */
export async function restoreSnapshot(options: RestoreOptions): Promise<RestoreReport> {
  const cluster = await checkRestoreOptions(options);
  const source = await openSnapshot(options.fs, options.file);
  try {
    await verifySnapshotFile(source, { skipHashCheck: options.skipHashCheck });
    await refuseNewer(source);
    // That may take minutes, in which a member or another restore may have begun there.
    await requireEmptyDirectories(options);
    return { ...(await restoreVerified(options, source, cluster)), cluster };
  } finally {
    await source.close();
  }
}

async function restoreVerified(
  options: RestoreOptions,
  source: File,
  cluster: NewCluster,
): Promise<ImportReport> {
  const { fs, dataDir, engine, lock = lockDirectory } = options;
  const building = restoringPath(dataDir);
  const walDir = logPlaceWhileBuilding(options);
  const made = [building];
  let isLocked = false;
  const lockAndNote = async (directory: string) => {
    const held = await lock(directory);
    isLocked = true;
    return held;
  };
  try {
    const place = {
      fs,
      dataDir: building,
      walDir,
      engine: engine.name,
      formatVersion: engine.formatVersion,
      settings: storedEngineOf(engine).settings,
    };
    const held = await openDataDir({ ...place, lock: lockAndNote });
    let report: ImportReport;
    try {
      report = await restoreContent(options, { source, cluster, directory: held.engineDirectory });
      const restoredRevision = Math.max(1, report.latestRevision);
      const mark = { restoredRevision, restoredAtMs: options.wallMs ?? 0 };
      if (options.jumps) await writeJumpMark({ fs, dataDir: held }, mark);
      made.push(await claimLog(fs, held));
      await writeLog(options, held, cluster);
    } finally {
      await held.release();
    }
    await fs.rename(held.memberDirectory, dataDirPaths(dataDir).memberDirectory);
    // A member may start there from now on, and needs its log.
    made.splice(1);
    await fs.remove(building, { recursive: true });
    await syncNames(fs, dataDir);
    return report;
  } catch (cause) {
    // Another restore has come first, and the directory is that one's.
    if (!isLocked && cause instanceof BackendError && cause.code === "LOCKED") made.length = 0;
    const error = asStorageError(cause, "restore into", dataDir);
    for (const path of made) await cleanUpAfter(error, () => fs.remove(path, { recursive: true }));
    throw error;
  }
}

/**
 * Locks the log's directory.
 * @returns what a failure must remove. A directory that was there before stays: it may be a link or a
 *   mount
 * @throws StorageError "EXISTS" if a member has begun a log there since the first check
 */
async function claimLog(fs: FileSystem, dataDir: DataDir): Promise<string> {
  const { walDirectory: path } = dataDir;
  const wasThere = (await fs.stat(path)) !== undefined;
  await dataDir.lockLog();
  if (await hasWal(fs, path)) {
    throw new StorageError("EXISTS", `wal-dir ${goQuote(path)} exists`, { path });
  }
  return wasThere ? join(path, segmentName(0, 0).name) : path;
}

/** A --wal-dir within `member` is built with it, and moves with it. */
function logPlaceWhileBuilding({ dataDir, walDir }: RestoreOptions): string | undefined {
  if (walDir === undefined) return undefined;
  const within = pathWithin({ directory: dataDirPaths(dataDir).memberDirectory, path: walDir });
  if (within === undefined) return walDir;
  return join(dataDirPaths(restoringPath(dataDir)).memberDirectory, within);
}

async function restoreContent(
  options: RestoreOptions,
  into: { readonly source: File; readonly cluster: NewCluster; readonly directory: string },
): Promise<ImportReport> {
  let report!: ImportReport;
  const place = { fs: options.fs, directory: into.directory };
  const fill = withCheckpoint(place, async (importer, index) => {
    report = await importBolt({
      file: into.source,
      importer,
      exclude: ["members", "members_removed"],
      onBatch: (bucket, batch) => index.offer(bucket, batch),
      ...(options.onProgress === undefined ? {} : { onProgress: options.onProgress }),
    });
    // A compaction may be beyond the last record, as after 0.5.0's --force-new-cluster.
    const latestRevision = Math.max(report.latestRevision, await compactRevisionOf(into.source));
    report = { ...report, latestRevision };
    const raisedTo = options.markCompacted ? latestRevision + options.bumpRevision : undefined;
    for (const { bucket, key, value } of foundingPuts(into.cluster, raisedTo)) {
      const batch = { keys: [key], values: [value] };
      index.offer(bucket, batch);
      await importer.add(bucket, batch);
    }
  });
  await (await fillStore(options.engine, { directory: into.directory, fill })).close();
  return report;
}

async function compactRevisionOf(file: File): Promise<number> {
  for await (const { keys, values } of (await readBoltFile(file)).scan("meta")) {
    const at = keys.findIndex((key) => equalBytes(key, SCHEDULED_COMPACT_KEY));
    if (at !== -1) return decodeMetaRevision(values[at]);
  }
  return -1;
}

/** An empty record at the new revision, and a compaction that is to run up to it. */
export function bumpPuts(revision: number): Put[] {
  requireCountable(revision);
  const key = encodeRevisionKey(revision, 0);
  return [
    { bucket: "key", key, value: Buffer.alloc(0) },
    { bucket: "meta", key: SCHEDULED_COMPACT_KEY, value: key },
  ];
}

/** What the new cluster's first entries would have written, and the revision's raise. */
export function foundingPuts(cluster: NewCluster, raisedTo: number | undefined): Put[] {
  const ops = raisedTo === undefined ? [] : bumpPuts(raisedTo);
  for (const member of cluster.members) {
    const key = utf8(hexId(member.id));
    ops.push({ bucket: "members", key, value: utf8(memberToJson(member)) });
  }
  const position = { index: lastIndex(cluster), term: FOUNDING_TERM };
  writePosition((bucket, key, value) => ops.push({ bucket, key, value }), position);
  return ops;
}

/**
 * The log and .snap file of a cluster that has just been founded and has committed its members. The
 * log appears whole or not at all: without its snapshot record it would be an empty cluster's.
 * @param cluster with an `index`, the log has no entries, and begins with a snapshot there
 */
export async function writeLog(
  { fs }: Pick<RestoreOptions, "fs">,
  { walDirectory, snapDirectory }: DataDirPaths,
  cluster: NewCluster & { readonly index?: LogIndex },
): Promise<void> {
  const { members, index = lastIndex(cluster) } = cluster;
  const entries = (cluster.index === undefined ? members : []).map(
    (member, i): Entry => ({
      term: FOUNDING_TERM,
      index: i + 1,
      ...encodeConfChange({
        id: 0n,
        type: ConfChangeType.AddNode,
        nodeId: member.id,
        context: utf8(memberToJson(member)),
      }),
    }),
  );
  const snapshot = { index, term: FOUNDING_TERM, confState: confStateOf(cluster) };
  const hardState = { term: FOUNDING_TERM, vote: members[0]!.id, commit: index };
  await new SnapStore({ fs, directory: snapDirectory }).save({ ...snapshot, members });
  const metadata = { memberId: cluster.self, clusterId: cluster.id };
  const initial = { hardState, entries, snapshot };
  await (await Wal.create({ fs, directory: walDirectory, metadata, initial })).close();
}

/** Index of the last conf change: one a member, from 1. */
function lastIndex(cluster: NewCluster): LogIndex {
  return cluster.members.length;
}

function confStateOf(cluster: NewCluster): ConfState {
  const voters = cluster.members.map((member) => member.id);
  return { voters, learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
}

/** The record that holds a version, by bucket. */
const VERSION_KEYS = { meta: "storageVersion", cluster: "clusterVersion" } as const;

/**
 * Refuses the snapshot of a newer etcd. Its records may mean something else, and no member could
 * join a cluster of its version.
 * @throws StorageError "INVALID"
 */
async function refuseNewer(file: File): Promise<void> {
  const bolt = await readBoltFile(file);
  for (const bucket of ["meta", "cluster"] as const) {
    if (!bolt.buckets.includes(bucket)) continue;
    for await (const { keys, values } of bolt.scan(bucket)) {
      const value = values[keys.findIndex((key) => utf8Text(key) === VERSION_KEYS[bucket])];
      const version = value === undefined ? "" : utf8Text(value);
      if (minorOf(version) <= minorOf(etcdVersion)) continue;
      const own = majorMinor(etcdVersion);
      throw new StorageError(
        "INVALID",
        `${file.path} has data of etcd ${JSON.stringify(version)}, but Kvorum takes them only up ` +
          `to ${own}. Run "etcdctl downgrade enable ${own}" in that cluster, or in one that its ` +
          "etcdutl has restored from this file, and save a new snapshot",
        { path: file.path },
      );
    }
  }
}
