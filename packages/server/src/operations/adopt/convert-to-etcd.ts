// The way back: makes the data directory of a stopped member one of etcd, for the same member.
//
//   recover -> read -> estimate -> write the database -> verify -> rewrite the WAL -> switch
//
// The WAL keeps the entries that the store lacks, so etcd replays them.

import { join } from "node:path";
import { batchBytes, lockDirectory, type View } from "@kvorum/backends";
import {
  type BoltSource,
  readBoltFile,
  snapshotStream,
  writeBoltFileTo,
} from "@kvorum/backends/boltfile";
import { cleanUpAfter, messageOf, removeIfPresent } from "@kvorum/base";
import { type DataDirPaths, dataDirPaths, memberPath } from "../../data-dir/data-dir-paths.ts";
import { hasEtcdDatabase, refuseCopiedBack } from "../../data-dir/foreign-data.ts";
import { refusePendingJump } from "../../data-dir/revision-jump.ts";
import { SnapStore } from "../../data-dir/snap-files/snap-store.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { findLeftovers } from "../../data-dir/stores/unnamed-stores.ts";
import { rewriteWal } from "../../data-dir/wal/rewrite-wal.ts";
import type { OpenedRaftLog } from "../../replication/consensus/log/open-raft-log.ts";
import { confStateOf } from "../../replication/consensus/open-raft-node.ts";
import { minorOf } from "../../shared/config/version.ts";
import { type ContentHashes, totalOf } from "../convert/content-hashes.ts";
import { type Conversion, verifyCopy } from "../convert/conversion.ts";
import {
  type ConvertOptions,
  refuseVolatile,
  SAVE_A_SNAPSHOT,
  withSource,
} from "../convert/convert-data-dir.ts";
import { refuseAboveQuota } from "../convert/estimate.ts";
import { type SourceStore, viewToRead } from "../convert/open-source.ts";
import {
  type ConversionReport,
  explainFullDisk,
  type PlannedCopy,
  planCopy,
  recheckSpace,
} from "../convert/plan.ts";
import type { RecordSample } from "../convert/sample.ts";
import { etcdStartDemands, removalCredit } from "../convert/start-demands.ts";
import { viewOfBolt } from "./etcd-database.ts";
import { findKeptDatabase } from "./keep-database.ts";
import { eventsOf, type LogSummary, summarizeLog } from "./log-summary.ts";
import { readStoreState, type StoreState } from "./store-state.ts";
import { removeKvorumFiles, switchToEtcd } from "./switch-owner.ts";

export type ToEtcdOptions = Omit<ConvertOptions, "to">;

export interface EtcdReport extends ConversionReport {
  /** Whether etcd 3.6 can start on the result, too. */
  readonly fitsEtcd36: boolean;
  /** The database that an adoption has kept; undefined if there is none. */
  readonly keptPath: string | undefined;
}

/**
 * If it throws, or the process ends, the directory is either still Kvorum's or already etcd's, with
 * all its data.
 * @throws as `convertDataDir`
 */
export async function convertToEtcd(options: ToEtcdOptions): Promise<EtcdReport> {
  refuseVolatile(options.from, SAVE_A_SNAPSHOT);
  return withSource(options, (source, conversion) => convert(options, source, conversion));
}

/**
 * If the directory is etcd's, removes what an interrupted adoption or `convertToEtcd` has left.
 * @returns whether the directory is etcd's
 * @throws StorageError "FOREIGN_DATA" if etcd's files were copied back
 */
export async function finishReturn(
  options: Pick<ToEtcdOptions, "fs" | "dataDir" | "walDir" | "lockDirectory" | "isDryRun">,
): Promise<boolean> {
  const { fs, lockDirectory: lock = lockDirectory } = options;
  const dataDir = dataDirPaths(options.dataDir, options.walDir);
  if (!(await hasEtcdDatabase(fs, dataDir))) return false;
  await refuseCopiedBack(fs, dataDir);
  const isMarked = (await fs.stat(memberPath(dataDir, "switching"))) !== undefined;
  const isClean = !isMarked && (await findLeftovers({ fs, dataDir }, [])).length === 0;
  if (isClean || options.isDryRun) return true;
  const held = await lock(dataDir.memberDirectory);
  try {
    // The lock's last holder may have adopted the directory.
    if (!(await hasEtcdDatabase(fs, dataDir))) return false;
    await removeKvorumFiles({ fs, dataDir });
    return true;
  } finally {
    await held.release();
  }
}

async function convert(
  options: ToEtcdOptions,
  source: SourceStore,
  conversion: Conversion,
): Promise<EtcdReport> {
  const { fs, logger } = options;
  const { dataDir, backend, log } = source;
  if (!dataDir.hasWal) {
    const message = `there is no log in ${dataDir.walDirectory}, so no member has run here`;
    throw new StorageError("NOT_FOUND", `${message}. Give etcd an empty directory`);
  }
  const view = await backend.view();
  const state = await readStoreState(view).finally(() => view.close());
  const summary = await summarizeLog({ fs, dataDir }, { applied: source.position.index });
  await refusePendingJump({ fs, dataDir }, backend.get.bind(backend));
  if (eventsOf(summary, "revisionJump").some(({ index }) => index > source.position.index)) {
    const why = "the store lacks the revision jump of its WAL, which etcd can't apply";
    throw new StorageError("INVALID", `${why}. Start the member until it serves, and stop it`);
  }
  const facts = {
    fitsEtcd36: fitsEtcd36(summary, state),
    keptPath: await findKeptDatabase(fs, dataDir),
  };
  const planned = await planDatabase(options, source, conversion);
  const { plan, hashes } = planned;
  if (log === undefined) return { ...plan, ...facts, afterBytes: undefined };
  // Both etcd and Kvorum remove files with such a name when they start.
  const database = join(dataDir.snapDirectory, "tmp-etcd-db");
  let afterBytes: number;
  try {
    afterBytes = await writeVerified(conversion, database, hashes).catch((error: unknown) => {
      throw explainFullDisk(error, plan);
    });
    refuseAboveQuota({ ...plan, afterBytes, margin: 1, quotaBytes: options.quotaBytes });
    await recheckSpace(conversion, planned);
    await log.wal.close();
    await startLogAtStore(options, { dataDir, log }, state);
    await backend.close();
  } catch (error) {
    throw await cleanUpAfter(error, () => removeIfPresent(fs, database));
  }
  await switchToEtcd({ fs, dataDir }, database);
  await removeKvorumFiles({ fs, dataDir }).catch((error: unknown) => {
    const message = "failed to remove the old store; run this command again";
    logger.warn(message, { path: dataDir.engineDirectory, error: messageOf(error) });
  });
  return { ...plan, ...facts, afterBytes };
}

async function planDatabase(
  options: ToEtcdOptions,
  source: SourceStore,
  conversion: Conversion,
): Promise<PlannedCopy> {
  const { fs } = options;
  const { dataDir: paths, position } = source;
  const demands = await etcdStartDemands({ fs, paths, applied: position.index });
  demands.push(await removalCredit(fs, paths.engineDirectory));
  return planCopy(conversion, {
    ...(await viewToRead(source, options)),
    checkpointBytes: 0,
    measure: measureBolt,
    directory: paths.snapDirectory,
    demands,
  });
}

/** etcd 3.6 panics at a higher version, whether in the database or in an entry that it replays. */
function fitsEtcd36(log: LogSummary, { position, cluster, storageVersion }: StoreState): boolean {
  const logged = eventsOf(log, "clusterVersion");
  const pending = logged.filter(({ index }) => index > position.index);
  const versions = [storageVersion, cluster.version, ...pending.map(({ version }) => version)];
  return versions.every((version) => minorOf(version) <= 6);
}

async function measureBolt({ runs }: RecordSample): Promise<number> {
  const { totalBytes, chunks } = await snapshotStream({
    async *scan(bucket) {
      yield* runs.filter((run) => run.bucket === bucket);
    },
  });
  await chunks.return();
  return totalBytes;
}

/** @returns the size of the file, which is durable */
async function writeVerified(
  conversion: Conversion,
  path: string,
  hashes: ContentHashes,
): Promise<number> {
  const { options, source, progress } = conversion;
  const totalBytes = totalOf(hashes, "bytes");
  const file = await options.fs.open(path, "create");
  try {
    progress.begin("copying", totalBytes);
    const view = await source.view();
    const writing = writeBoltFileTo(reporting(conversion, view), file);
    const sizeBytes = await writing.finally(() => view.close());
    await file.sync();
    progress.begin("verifying", totalBytes);
    await verifyCopy(conversion, viewOfBolt(await readBoltFile(file)), hashes);
    return sizeBytes;
  } finally {
    await file.close();
  }
}

function reporting({ options, progress }: Conversion, view: View): BoltSource {
  return {
    async *scan(bucket) {
      for await (const batch of view.scan(bucket)) {
        options.signal?.throwIfAborted();
        progress.advance(batchBytes(batch));
        yield batch;
      }
    },
  };
}

/**
 * Makes the store's position the only snapshot, and the entries after it the only ones. etcd 3.6
 * replays changes of the cluster version even if its database has them, and would panic at the rise
 * to 3.7. To Kvorum this is an ordinary snapshot, so a crash before the switch does no harm.
 */
async function startLogAtStore(
  { fs, walSegmentBytes: segmentBytes }: ToEtcdOptions,
  { dataDir, log }: { readonly dataDir: DataDirPaths; readonly log: OpenedRaftLog },
  { position, cluster }: StoreState,
): Promise<void> {
  const members = cluster.members();
  const snapshot = { ...position, confState: confStateOf(members) };
  const membership = { removed: cluster.removed(), clusterVersion: cluster.version || undefined };
  const snaps = new SnapStore({ fs, directory: dataDir.snapDirectory });
  if (position.index > 0) await snaps.save({ ...snapshot, members, ...membership });
  const directory = dataDir.walDirectory;
  await rewriteWal({ fs, directory, start: log.compacted, snapshot, segmentBytes });
  // To check a downgrade, etcd opens the WAL at the newest file, even if no record confirms it.
  await snaps.keepOnly(snapshot);
}
