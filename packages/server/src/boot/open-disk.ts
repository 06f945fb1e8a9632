import { type Backend, COMPRESSED_FORMAT_VERSION, loadZstd } from "@kvorum/backends";
import { type DataDir, openDataDir } from "../data-dir/data-dir.js";
import { storedEngineOf } from "../data-dir/engine-file.js";
import { decodeHistory } from "../data-dir/history/history.js";
import { type Position, readPosition } from "../data-dir/position.js";
import { StorageError } from "../data-dir/storage-error.js";
import { filesOfStore } from "../data-dir/unnamed-stores.js";
import { readOutline } from "../data-dir/wal/read-wal.js";
import { secureLog } from "../data-dir/wal/secure-log.js";
import {
  createJoiningRaftLog,
  createRaftLog,
  type LogOptions,
  type OpenedRaftLog,
  openRaftLog,
} from "../replication/consensus/log/open-raft-log.js";
import type { ClusterMember } from "../shared/cluster/cluster-member.js";
import {
  installContext,
  removeDatabases,
  removeReceived,
} from "../state-machine/store/install-snapshot.js";
import { checkNotBootstrapped } from "./check-bootstrapped.js";
import { checkBuckets } from "./check-buckets.js";
import { refuseOtherHistory } from "./check-history.js";
import { defragmentAtStart } from "./defragment-at-start.js";
import { findExistingCluster } from "./existing-cluster.js";
import { findForceNote, forceNewCluster } from "./force-new-cluster.js";
import { LeftoverSpace } from "./leftover-space.js";
import {
  doubtingLog,
  isRemovedIn,
  refuseForeignLog,
  refuseLostLog,
  refuseOldLog,
  refuseOtherLog,
} from "./lost-parts.js";
import type { MemberOptions } from "./member-options.js";
import { openEngine } from "./open-engine.js";
import { discardUnlogged, removeLeftovers, removeTemporary } from "./remove-leftovers.js";
import { receivedToTakeUp, startFor, takeUpReceived } from "./take-up-received.js";

/** What a member has on its disk, opened and locked. */
export interface OpenedDisk {
  /** Locked as long as the member runs. */
  readonly dataDir: DataDir;
  readonly backend: Backend;
  /** Engine and log were made by this start, so there is nothing to read in them. */
  readonly isNew: boolean;
  /** What the engine's content stands for. */
  readonly position: Position;
  readonly log: OpenedRaftLog;
  /**
   * The members of a cluster that is being joined; empty on every later start. They are dialed at
   * once: without streams a leader's heartbeats crowd out the append that leads to the snapshot.
   */
  readonly remotes: readonly ClusterMember[];
  /** Still being freed, perhaps. */
  readonly leftovers?: LeftoverSpace;
}

/** What it takes to open the disk of a member that has run before. */
export type DiskOptions = LogOptions &
  Pick<
    MemberOptions,
    | "engine"
    | "dataDir"
    | "walDir"
    | "lockDirectory"
    | "defragmentAtStartBytes"
    | "forceNewCluster"
    | "autoRepair"
    | "signal"
  >;

type BegunLog = Pick<OpenedDisk, "log" | "remotes">;

interface OpeningOptions extends DiskOptions {
  /** Creates the log, if the directory has none. */
  readonly beginLog: (walDir: string) => Promise<BegunLog>;
  /** May refuse before the WAL is changed. After "NO_SPACE" leftovers go, and it is called again. */
  readonly beforeLogRecovery?: (dataDir: DataDir, stored: Position) => Promise<void>;
}

/**
 * Locks the data directory and opens the engine and the WAL, creating both if the directory is new.
 * If a step fails, everything opened so far is closed. Other stores are removed once the engine and
 * the WAL are known to belong together, or when the start needs their disk space.
 * @throws StorageError | BackendError naming the directory or file and what to do
 */
export function openDisk(options: MemberOptions): Promise<OpenedDisk> {
  return open({ ...options, beginLog: (walDir) => beginLog(options, walDir) });
}

/**
 * Recovers a stopped member's disk as a start would, but never creates a log.
 * @throws as `openDisk`; StorageError "NOT_FOUND" if there is no log
 */
export function reopenDisk(options: Omit<OpeningOptions, "beginLog">): Promise<OpenedDisk> {
  const refuse = async (path: string): Promise<never> => {
    throw new StorageError("NOT_FOUND", `there is no log in ${path}`, { path });
  };
  return open({ ...options, beginLog: refuse });
}

async function open(options: OpeningOptions): Promise<OpenedDisk> {
  let empty: string | undefined;
  const isEmpty = async (path: string) => (await filesOfStore(options.fs, path)).length === 0;
  const leftovers = new LeftoverSpace(options);
  try {
    return await withDataDir(options, async (dataDir) => {
      if (await isEmpty(dataDir.engineDirectory)) empty = dataDir.engineDirectory;
      if (dataDir.hasWal) await leftovers.pin(dataDir);
      const disk = await openParts(options, dataDir);
      await leftovers.beginFreeing();
      return { ...disk, leftovers };
    });
  } catch (error) {
    const isAnyFreed = await leftovers.close();
    if ((error as { readonly code?: unknown }).code !== "NO_SPACE")
      throw doubtingLog(options, error);
    // Taken anew: the first try may have made a received store the member's.
    return await withDataDir(options, async (dataDir) => {
      const path = dataDir.engineDirectory;
      // Beside a store that had no data, another may be all there is.
      const hadData = path !== empty && !(await isEmpty(path));
      const mayDiscard = dataDir.hasWal && (hadData || !options.engine.capabilities.persistent);
      const isAnyDiscarded = mayDiscard && (await discardUnlogged(options, dataDir));
      const isAnyRemoved = hadData && (await removeLeftovers(options, dataDir, [path]));
      if (!isAnyFreed && !isAnyDiscarded && !isAnyRemoved) throw error;
      return openParts(options, dataDir);
    });
  }
}

/** The directory stays locked, unless `open` fails. */
async function withDataDir(
  options: DiskOptions,
  openParts: (dataDir: DataDir) => Promise<OpenedDisk>,
): Promise<OpenedDisk> {
  const dataDir = await openMemberDataDir(options);
  try {
    return await openParts(dataDir);
  } catch (error) {
    await dataDir.release();
    throw error;
  }
}

/** Locks the member's data directory, and opens nothing in it. @throws as `openDataDir` */
export function openMemberDataDir(
  options: Pick<DiskOptions, "fs" | "engine" | "dataDir" | "walDir" | "lockDirectory">,
): Promise<DataDir> {
  const { fs, engine } = options;
  return openDataDir({
    fs,
    dataDir: options.dataDir,
    walDir: options.walDir,
    formatVersion: engine.formatVersion,
    engine: engine.name,
    settings: storedEngineOf(engine).settings,
    ...(options.lockDirectory === undefined ? {} : { lock: options.lockDirectory }),
  });
}

const STORE_ELSEWHERE =
  "the engine's directory is a link or a mount, but a snapshot of the leader would be stored " +
  "beside it; put the whole data directory on that disk instead";

async function openParts(options: OpeningOptions, dataDir: DataDir): Promise<OpenedDisk> {
  const { fs, logger } = options;
  await removeTemporary(fs, dataDir.snapDirectory);
  const path = dataDir.engineDirectory;
  if (await fs.isElsewhere?.(path)) logger.warn(STORE_ELSEWHERE, { path });
  // Also without the setting: better a start that fails than a read that ends the member.
  if (dataDir.formatVersion >= COMPRESSED_FORMAT_VERSION) loadZstd((text) => logger.warn(text));
  let backend: Backend | undefined;
  let found: OpenedRaftLog | undefined;
  try {
    const context = installContext(options, dataDir);
    backend = await openEngine(context, options);
    if (dataDir.hasWal) await checkBuckets(backend);
    await defragmentAtStart(backend, options);
    if (!dataDir.hasWal) {
      refuseLostLog(dataDir, positionOf(backend));
      await dataDir.lockLog();
      const begun = await options.beginLog(dataDir.walDirectory);
      found = begun.log;
      return { dataDir, backend, isNew: true, position: positionOf(backend), ...begun };
    }
    await dataDir.lockLog();
    const stored = positionOf(backend);
    await refuseOldLog(fs, dataDir, stored);
    await options.beforeLogRecovery?.(dataDir, stored);
    if (!options.unsafeNoSync) await secureLog(fs, dataDir.walDirectory);
    const { snapshots, history: saved } = await readOutline(fs, dataDir.walDirectory, stored.index);
    await refuseOtherLog(dataDir, backend, { snapshots, position: stored });
    // Once before the store may be replaced or the WAL be blamed, and once with all its entries.
    await refuseOtherHistory(context, backend, saved && decodeHistory(saved));
    let engineDirectory = path;
    const received = await receivedToTakeUp(context, { snapshots, position: stored });
    if (received !== undefined) {
      logger.info("Recovering from snapshot backend", { "snapshot-index": received });
      await backend.close();
      backend = undefined;
      const built = await takeUpReceived(context, received, options.signal);
      backend = built.backend;
      engineDirectory = built.directory;
    }
    const position = positionOf(backend);
    found = await openRaftLog(options, {
      walDir: dataDir.walDirectory,
      start: startFor(snapshots, position),
      applied: position.index,
      saved,
    });
    await refuseForeignLog(dataDir, backend, found);
    await refuseOtherHistory(context, backend, found.history);
    // The log doesn't know of the others: their leader sends them again, if they are still needed.
    await removeReceived(context, engineDirectory);
    await removeDatabases(context, { upTo: Number.MAX_SAFE_INTEGER, inUse: position.index });
    const log = options.forceNewCluster
      ? await forceOn(options, { dataDir, backend, log: found })
      : found;
    await removeLeftovers(options, dataDir, [path, engineDirectory]);
    const opened = { dataDir: { ...dataDir, engineDirectory }, backend, isNew: false };
    return { ...opened, position, log, remotes: [] };
  } catch (error) {
    // Cleanup errors are dropped: the first error says what is wrong.
    await found?.wal.close().catch(() => {});
    await backend?.close().catch(() => {});
    throw error;
  }
}

async function forceOn(
  { fs, logger }: DiskOptions,
  { dataDir, backend, log }: Pick<OpenedDisk, "dataDir" | "backend" | "log">,
): Promise<OpenedRaftLog> {
  return forceNewCluster(log, {
    flagNote: await findForceNote(fs, dataDir),
    consistentIndex: positionOf(backend).index,
    isRemoved: isRemovedIn(backend, log.memberId),
    logger,
  });
}

/** Closes the log and unlocks the directory. The engine's owner must have closed the engine. */
export async function closeDisk({ log, dataDir, leftovers }: OpenedDisk): Promise<void> {
  const freed = leftovers?.close();
  try {
    await log.wal.close();
  } finally {
    await freed;
    await dataDir.release();
  }
}

/** A new member founds a cluster with the others it is told of, or joins one that runs. */
async function beginLog(options: MemberOptions, walDir: string): Promise<BegunLog> {
  if (options.initialClusterState === "new") {
    const members = await options.initialCluster();
    await checkNotBootstrapped(options, members);
    return { log: await createRaftLog(options, { walDir, members }), remotes: [] };
  }
  const existing = await findExistingCluster(options);
  return { log: await createJoiningRaftLog(options, walDir, existing), remotes: existing.others };
}

function positionOf(backend: Backend): Position {
  return readPosition((bucket, key) => backend.get(bucket, key));
}
