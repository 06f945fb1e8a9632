import { join } from "node:path";
import type { Backend } from "@kvorum/backends";
import { checkedView, checkpointedSizes, verifiedView } from "@kvorum/mvcc";
import { closeDisk, type DiskOptions, reopenDisk } from "../../boot/open-disk.ts";
import { type DataDir, openDataDir } from "../../data-dir/data-dir.ts";
import { checkpointPath, dataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { refuseLostWal } from "../../data-dir/judge/judge.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { readEngineFile } from "../../data-dir/stores/engine-file.ts";
import { type Position, readPosition } from "../../data-dir/stores/position.ts";
import { hasWal } from "../../data-dir/wal/read-wal.ts";
import type { OpenedRaftLog } from "../../replication/consensus/log/open-raft-log.ts";
import { createServerHistograms } from "../../shared/observe/server-histograms.ts";
import { refuseShortStart, spaceByDisk } from "./disk-space.ts";
import type { PlanOptions } from "./plan.ts";
import { recoveryDemand } from "./start-demands.ts";

/** The store to convert, in a locked data directory. */
export interface SourceStore {
  readonly dataDir: DataDir;
  readonly backend: Backend;
  readonly position: Position;
  /** Absent in a dry run, and if the member has no WAL yet. */
  readonly log?: OpenedRaftLog;
  /** Closes the WAL and unlocks the directory. Close `backend` first. */
  release(): Promise<void>;
}

export interface OpenSourceOptions
  extends Omit<
    DiskOptions,
    "metrics" | "unsafeNoSync" | "defragmentAtStartBytes" | "forceNewCluster"
  > {
  /** Skips the recovery, which may change the directory. */
  readonly isDryRun?: boolean | undefined;
}

/**
 * Opens the store with its own engine, and recovers it as a start would. That checks that store and
 * WAL belong together, installs a snapshot that was received in the old engine's format, and removes
 * what an interrupted conversion has left.
 * @throws as `openDisk`; StorageError "INVALID" if the store's directory is a link or a mount
 */
export async function openSource(options: OpenSourceOptions): Promise<SourceStore> {
  const { fs, dataDir, walDir } = options;
  await refuseLinkedStore(options);
  const hasLog = await hasWal(fs, dataDirPaths(dataDir, walDir).walDirectory);
  if (options.isDryRun || !hasLog) return openWithoutLog(options);
  const metrics = createServerHistograms();
  const beforeLogRecovery = async (paths: DataDir, { index }: Position): Promise<void> =>
    refuseShortStart(await spaceByDisk(fs, [await recoveryDemand({ fs, paths, applied: index })]));
  const disk = await reopenDisk({ ...options, metrics, unsafeNoSync: false, beforeLogRecovery });
  return { ...disk, release: () => closeDisk(disk) };
}

/**
 * Lost records leave no wrong checksum, and the copy would hide their loss for good. So the view
 * compares them with the digest, and with the index checkpoint, which also a store without a digest
 * may have.
 */
export async function viewToRead(
  { backend, dataDir }: SourceStore,
  { fs, signal }: Pick<OpenSourceOptions, "fs" | "signal">,
): Promise<Pick<PlanOptions, "view" | "expectedBytes">> {
  const checkpoints = { fs, path: checkpointPath(dataDir.engineDirectory) };
  const sizes = await checkpointedSizes(backend, { checkpoints, signal });
  const expectedBytes = sizes?.heldBytes ?? backend.stat().sizeInUseBytes;
  const view = sizes
    ? await checkedView(sizes, () => backend.view())
    : verifiedView(await backend.view());
  return { view, expectedBytes };
}

/** For a dry run, and for a directory whose first start failed before it had a WAL. */
async function openWithoutLog(options: OpenSourceOptions): Promise<SourceStore> {
  const { fs, engine, logger, lockDirectory: lock } = options;
  const dataDir = await openDataDir({
    fs,
    dataDir: options.dataDir,
    walDir: options.walDir,
    engine: engine.name,
    formatVersion: engine.formatVersion,
    ...(lock && { lock }),
  });
  let backend: Backend | undefined;
  try {
    const warn = (message: string) => logger.warn(message);
    const opened = await engine.open({ directory: dataDir.engineDirectory, warn });
    backend = opened;
    const position = readPosition((bucket, key) => opened.get(bucket, key));
    if (!dataDir.hasWal) refuseLostWal(dataDir, position);
    return { dataDir, backend, position, release: () => dataDir.release() };
  } catch (error) {
    try {
      await backend?.close();
    } finally {
      await dataDir.release();
    }
    throw error;
  }
}

/** The new store would land on another disk than the operator chose, and the old one would stay. */
async function refuseLinkedStore({ fs, dataDir }: OpenSourceOptions): Promise<void> {
  const paths = dataDirPaths(dataDir);
  const stored = await readEngineFile(fs, paths);
  if (stored === undefined) return;
  const path = join(paths.memberDirectory, stored.directory);
  if (!(await fs.isElsewhere?.(path))) return;
  const message =
    `${path} is a link or a mount, but the new store is built beside it. Replace it by a plain ` +
    "directory with the same files, or move the whole data directory to that disk";
  throw new StorageError("INVALID", message, { path });
}
