// Takes over the data directory of a stopped etcd, as the same member.
//
//   lock etcd out -> check -> read -> estimate -> copy -> verify -> switch
//
// Only the database is converted. The WAL and the .snap files already have Kvorum's format, so the
// member's start replays the entries that the database lacks, as etcd's would.

import { join } from "node:path";
import { type DirectoryLock, type FileLocks, fileLocks, lockDirectory } from "@kvorum/backends";
import { readBoltFile } from "@kvorum/backends/boltfile";
import { type LogIndex, messageOf, shellWord } from "@kvorum/base";
import type { MemberOptions } from "../../boot/member-options.ts";
import { type DataDirPaths, dataDirPaths, memberPath } from "../../data-dir/data-dir-paths.ts";
import {
  etcdDatabasePath,
  hasEtcdDatabase,
  refuseCopiedBack,
} from "../../data-dir/foreign-data.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { storedEngineOf } from "../../data-dir/stores/engine-file.ts";
import { StagedStore } from "../../data-dir/stores/staged-store.ts";
import { hasWal, listSegments } from "../../data-dir/wal/read-wal.ts";
import type { Conversion } from "../convert/conversion.ts";
import { refuseVolatile } from "../convert/convert-data-dir.ts";
import { type ConversionTarget, copyToEngine } from "../convert/copy-to-engine.ts";
import { measureSample } from "../convert/estimate.ts";
import { type ConversionPlan, planCopy } from "../convert/plan.ts";
import { ConversionProgress, type ProgressOptions } from "../convert/progress.ts";
import { kvorumStartDemands } from "../convert/start-demands.ts";
import { type CheckOptions, checkAdoptable } from "./check-adoptable.ts";
import { type EtcdDatabase, openEtcdDatabase, viewOfBolt } from "./etcd-database.ts";
import { refuseUnkeepable } from "./keep-database.ts";
import { removeKvorumFiles, switchToKvorum } from "./switch-owner.ts";

export interface AdoptOptions
  extends CheckOptions,
    ProgressOptions,
    Pick<MemberOptions, "dataDir" | "walDir" | "lockDirectory" | "logger"> {
  /** The member's quota; undefined if it has none. */
  readonly quotaBytes: number | undefined;
  /** Absent: the machine's. */
  readonly fileLocks?: FileLocks;
}

export interface AdoptionReport extends ConversionPlan {
  /** The new store's size. */
  readonly afterBytes: number;
  /** "X.Y.0", or empty. */
  readonly clusterVersion: string;
  /** etcd's database, and the last entry that it has. */
  readonly kept: { readonly path: string; readonly index: LogIndex };
}

interface Adoption {
  readonly options: AdoptOptions;
  readonly paths: DataDirPaths;
  readonly database: EtcdDatabase;
  readonly progress: ConversionProgress;
}

/**
 * A refusal leaves the directory as it was. After any other failure, or a crash, it is either
 * still etcd's or already Kvorum's, with all its data.
 * @throws StorageError with the remedy; BackendError or MvccError if the database is corrupt; the
 *   reason of `signal`
 */
export async function adoptDataDir(options: AdoptOptions): Promise<AdoptionReport> {
  const { fs, engine } = options;
  const paths = dataDirPaths(options.dataDir, options.walDir);
  refuseVolatile(engine, "Name a persistent engine");
  await refuseCopiedBack(fs, paths);
  const logLock = await lockEtcdOut(options, paths);
  const progress = new ConversionProgress(options);
  try {
    const database = await openEtcdDatabase(fs, paths);
    try {
      const clusterVersion = await checkAdoptable(options, paths, database);
      await refuseUnkeepable(fs, paths);
      const adoption = { options, paths, database, progress };
      return { ...(await withMemberLock(adoption, convert)), clusterVersion };
    } finally {
      await database.file.close();
    }
  } finally {
    progress.stop();
    await logLock.release();
  }
}

/**
 * etcd doesn't know member/lock. It locks its last WAL segment, and exits at its start if it can't.
 * Its lock on the database is only probed: an etcd would wait for that one, and then go on with the
 * kept file and Kvorum's WAL.
 */
async function lockEtcdOut(options: AdoptOptions, paths: DataDirPaths): Promise<DirectoryLock> {
  const { fs, fileLocks: locks = fileLocks } = options;
  const { walDirectory } = paths;
  if (!(await hasWal(fs, walDirectory))) {
    const restore = `kvorumutl snapshot restore ${shellWord(etcdDatabasePath(paths))}`;
    const message =
      `there is no log in ${walDirectory}. Give the --wal-dir that etcd had. If the log is lost, ` +
      `run ${restore} --skip-hash-check --data-dir NEW_DIR; that founds a new cluster, without ` +
      "the last writes";
    throw new StorageError("NOT_FOUND", message, { path: walDirectory });
  }
  const segment = join(walDirectory, (await listSegments(fs, walDirectory)).at(-1)!.name);
  if (locks.isFlocked(etcdDatabasePath(paths))) throw inUse(etcdDatabasePath(paths));
  const lock = locks.tryLock(segment);
  if (lock === undefined) throw inUse(segment);
  try {
    // A killed etcd may have left entries in the page cache. The store must not get ahead of them.
    const file = await fs.open(segment, "read");
    await file.sync().finally(() => file.close());
    return lock;
  } catch (error) {
    await lock.release();
    throw error;
  }
}

function inUse(path: string): StorageError {
  const remedy = "Stop etcd, and keep its supervisor from restarting it";
  return new StorageError("INVALID", `another process is using ${path}. ${remedy}`, { path });
}

/** If `work` fails before the switch, removes all that Kvorum has added to the directory. */
async function withMemberLock<Result>(
  adoption: Adoption,
  work: (adoption: Adoption) => Promise<Result>,
): Promise<Result> {
  const { options, paths } = adoption;
  const { fs, logger, lockDirectory: lock = lockDirectory } = options;
  const lockFile = memberPath(paths, "lock");
  const hadLockFile = (await fs.stat(lockFile)) !== undefined;
  const held = await lock(paths.memberDirectory);
  const undo = async (): Promise<void> => {
    if (!(await hasEtcdDatabase(fs, paths))) return;
    await removeKvorumFiles({ fs, dataDir: paths });
    // Safe to remove while it is held: another adoption needs the lock on the WAL first.
    if (!hadLockFile && (await fs.stat(lockFile)) !== undefined) await fs.remove(lockFile);
  };
  try {
    return await work(adoption);
  } catch (error) {
    await undo().catch((cause: unknown) => {
      const message = "failed to remove the unfinished store; the next adoption tries again";
      logger.warn(message, { error: messageOf(cause) });
    });
    throw error;
  } finally {
    await held.release();
  }
}

async function convert(adoption: Adoption): Promise<Omit<AdoptionReport, "clusterVersion">> {
  const { options, paths, database, progress } = adoption;
  const { fs, engine, logger } = options;
  const { bolt, position, unknownBuckets } = database;
  const locked = { fs, dataDir: paths };
  await refuseIfUsed(adoption);
  // What an interrupted adoption has left takes the space that this one needs.
  await removeKvorumFiles(locked);
  if (unknownBuckets.length > 0) {
    logger.warn("leaving out buckets that etcd 3.7 does not have", { buckets: unknownBuckets });
  }
  const source = { view: async () => viewOfBolt(bolt), stat: () => bolt };
  const { memberDirectory } = paths;
  const conversion: Conversion = { options, source, memberDirectory, progress };
  const staged = StagedStore.for(locked, "adoption", position.index);
  const warn = (message: string) => logger.warn(message);
  const target: ConversionTarget = { ...locked, engine, warn, staged, index: position.index };
  const planned = await planCopy(conversion, {
    view: viewOfBolt(bolt),
    expectedBytes: bolt.sizeBytes,
    checkpointBytes: 0,
    measure: (sample) => measureSample(target, sample),
    directory: memberDirectory,
    demands: await kvorumStartDemands({ fs, paths, applied: position.index }),
  });
  const afterBytes = await copyToEngine(conversion, target, planned);
  await refuseIfUsed(adoption);
  const store = { staged, engine: storedEngineOf(engine) };
  const path = await switchToKvorum(locked, { ...store, database: database.file.path });
  return { ...planned.plan, afterBytes, kept: { path, index: position.index } };
}

/** An etcd that starts meanwhile may commit to the database before it finds the WAL locked. */
async function refuseIfUsed({ options, paths, database }: Adoption): Promise<void> {
  const { fs, fileLocks: locks = fileLocks } = options;
  const { path } = database.file;
  if (!(await hasEtcdDatabase(fs, paths)) || locks.isFlocked(etcdDatabasePath(paths))) {
    throw inUse(etcdDatabasePath(paths));
  }
  // Opened anew, since a defragmentation replaces the file.
  const file = await fs.open(path, "read");
  const { txid } = await readBoltFile(file).finally(() => file.close());
  if (txid !== database.bolt.txid) throw inUse(path);
}
