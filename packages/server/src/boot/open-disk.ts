import { join } from "node:path";
import type { Backend } from "@kvorum/backends";
import type { FileSystem, LogIndex } from "@kvorum/base";
import type { ClusterMember } from "../cluster/cluster-member.js";
import {
  createJoiningRaftLog,
  createRaftLog,
  type OpenedRaftLog,
  openRaftLog,
} from "../consensus/open-raft-log.js";
import type { MemberOptions } from "../member-options.js";
import {
  adopt,
  type BuiltStore,
  buildFromReceived,
  hasReceived,
  type InstallPlace,
  installPlace,
  missingDatabase,
  receivedDatabasePath,
  removeReceived,
} from "../state/install-snapshot.js";
import { removeStore } from "../state/remove-store.js";
import { type DataDir, openDataDir } from "../storage/data-dir.js";
import { type Position, readPosition } from "../storage/position.js";
import { readValidSnapshots, readWal } from "../storage/wal/read-wal.js";
import type { WalSnapshot } from "../storage/wal/records.js";
import { secureLog } from "../storage/wal/secure-log.js";
import { checkNotBootstrapped } from "./check-bootstrapped.js";
import { checkBuckets } from "./check-buckets.js";
import { defragmentAtStart } from "./defragment-at-start.js";
import { findExistingCluster } from "./existing-cluster.js";
import { forceNewCluster } from "./force-new-cluster.js";
import {
  lostEngine,
  refuseLostLog,
  refuseLostRestore,
  refuseOldLog,
  refuseOtherLog,
} from "./lost-parts.js";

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
  /** The members of a cluster that is being joined; empty on every later start. */
  readonly remotes: readonly ClusterMember[];
}

/** Files of snapshots that were being made when the process ended. */
async function removeLeftovers(fs: FileSystem, snapDirectory: string): Promise<void> {
  for (const name of await fs.list(snapDirectory)) {
    if (name.startsWith("tmp")) await fs.remove(join(snapDirectory, name));
  }
}

/**
 * Locks the data directory and opens engine and log, making both when the directory is new. What
 * was opened is closed again when a later step fails.
 * @throws StorageError | BackendError naming the directory or file and what to do
 */
export async function openDisk(options: MemberOptions): Promise<OpenedDisk> {
  const { fs, engine } = options;
  const dataDir = await openDataDir({
    fs,
    dataDir: options.dataDir,
    walDir: options.walDir,
    formatVersion: engine.formatVersion,
    engine: engine.name,
    ...(options.lockDirectory === undefined ? {} : { lock: options.lockDirectory }),
  });
  let backend: Backend | undefined;
  let found: OpenedRaftLog | undefined;
  try {
    await removeLeftovers(fs, dataDir.snapDirectory);
    const place = installPlace(options, dataDir);
    backend = await engine.open({ directory: dataDir.engineDirectory, warn: place.warn });
    if (dataDir.hasWal) await checkBuckets(backend);
    await defragmentAtStart(backend, options);
    if (!dataDir.hasWal) {
      refuseLostLog(dataDir, positionOf(backend));
      const begun = await beginLog(options, dataDir.walDirectory);
      found = begun.log;
      await dataDir.lockLog();
      return { dataDir, backend, isNew: true, position: positionOf(backend), ...begun };
    }
    await dataDir.lockLog();
    const stored = positionOf(backend);
    await refuseOldLog(fs, dataDir, stored);
    if (!options.unsafeNoSync) await secureLog(fs, dataDir.walDirectory);
    const snapshots = await readValidSnapshots(fs, dataDir.walDirectory, stored.index);
    await refuseOtherLog(dataDir, backend, { snapshots, position: stored });
    let { engineDirectory } = dataDir;
    const received = await receivedToTakeUp(place, { snapshots, position: stored });
    if (received !== undefined) {
      options.logger.info("Recovering from snapshot backend", { "snapshot-index": received });
      await backend.close();
      backend = undefined;
      const built = await takeUpReceived(place, received);
      backend = built.backend;
      engineDirectory = built.directory;
    }
    // The log doesn't know of the others: their leader sends them again, if they are still needed.
    await removeReceived(place, { upTo: Number.MAX_SAFE_INTEGER, except: engineDirectory });
    const position = positionOf(backend);
    found = await openRaftLog(options, {
      walDir: dataDir.walDirectory,
      start: startFor(snapshots, position),
      applied: position.index,
    });
    const { logger } = options;
    const log = options.forceNewCluster
      ? await forceNewCluster(found, { consistentIndex: position.index, logger })
      : found;
    const opened = { dataDir: { ...dataDir, engineDirectory }, backend, isNew: false };
    return { ...opened, position, log, remotes: [] };
  } catch (error) {
    // Of several errors the first says what is wrong.
    await found?.wal.close().catch(() => {});
    await backend?.close().catch(() => {});
    await dataDir.release();
    throw error;
  }
}

/** Closes the log and gives the directory free. The engine is closed before, by who has it. */
export async function closeDisk({ log, dataDir }: OpenedDisk): Promise<void> {
  try {
    await log.wal.close();
  } finally {
    await dataDir.release();
  }
}

/** A new member founds a cluster with the others it is told of, or joins one that runs. */
async function beginLog(
  options: MemberOptions,
  walDir: string,
): Promise<Pick<OpenedDisk, "log" | "remotes">> {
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

/** The newest snapshot that the engine's content covers: its entries are read from there. */
function startFor(snapshots: readonly WalSnapshot[], position: Position): WalSnapshot | undefined {
  return snapshots.findLast((snapshot) => snapshot.index <= position.index);
}

/** The log's snapshot records, and what the engine stands for. */
interface Found {
  readonly snapshots: readonly WalSnapshot[];
  readonly position: Position;
}

/**
 * The index of a snapshot of the leader that was saved before the process ended, and that the engine
 * has yet to take over. The log may have gone on without it when the process ended in between: then
 * what was received need not be there any more.
 */
async function receivedToTakeUp(place: InstallPlace, found: Found): Promise<LogIndex | undefined> {
  const { fs, dataDir } = place;
  const { snapshots, position } = found;
  const index = Math.max(0, ...snapshots.map((snapshot) => snapshot.index));
  if (index <= position.index) return undefined;
  const received = await newestReceived(place, found);
  if (received?.index === index) return index;
  refuseLostRestore(dataDir, found);
  const { index: from, term } = received ?? startFor(snapshots, position) ?? { index: 0, term: 0 };
  const snapshot = { index: from, term };
  let cause: unknown;
  try {
    const log = await readWal({ fs, directory: dataDir.walDirectory, snapshot });
    if ((log.entries.at(-1)?.index ?? 0) >= index) return received?.index;
  } catch (error) {
    cause = error;
  }
  if (position.index === 0 && place.engine.capabilities.persistent)
    throw lostEngine(dataDir, cause);
  throw missingDatabase(receivedDatabasePath(dataDir, index), cause);
}

/** Not always that with the highest index: after a crash another leader may have sent an older one. */
async function newestReceived(
  place: InstallPlace,
  { snapshots, position }: Found,
): Promise<WalSnapshot | undefined> {
  for (const snapshot of snapshots.toSorted((left, right) => right.index - left.index)) {
    if (snapshot.index > position.index && (await hasReceived(place, snapshot.index)))
      return snapshot;
  }
  return undefined;
}

async function takeUpReceived(place: InstallPlace, index: LogIndex): Promise<BuiltStore> {
  const built = await buildFromReceived(place, index);
  try {
    await adopt(place, index, built.directory);
    const { engineDirectory } = place.dataDir;
    if (place.engine.capabilities.persistent) {
      await removeStore({ fs: place.fs, directory: engineDirectory });
    }
  } catch (error) {
    await built.backend.close();
    throw error;
  }
  return built;
}
