import { basename, join } from "node:path";
import type { Backend, Engine } from "@kvorum/backends";
import { cleanUpAfter, type FileSystem, hex16, type LogIndex, writeGathered } from "@kvorum/base";
import type { ArrivingIndex } from "@kvorum/mvcc";
import type { DataDir } from "../../data-dir/data-dir.ts";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { removeLargeFile } from "../../data-dir/remove-large-file.ts";
import { fillStore, withCheckpoint } from "../../data-dir/snapshot/fill-store.ts";
import { GrowingFile } from "../../data-dir/snapshot/growing-file.ts";
import { type ImportBoltOptions, importBolt } from "../../data-dir/snapshot/import-bolt.ts";
import { readPosition } from "../../data-dir/stores/position.ts";
import {
  indexOfDatabase,
  missingDatabase,
  readReceivedMarks,
  receivedDatabasePath,
  removeMark,
} from "../../data-dir/stores/received-marks.ts";
import { removeStore } from "../../data-dir/stores/remove-store.ts";
import { checkPosition, StagedStore } from "../../data-dir/stores/staged-store.ts";
import type { Logger } from "../../shared/observe/logger.ts";

/**
 * What it takes to install a leader's snapshot as the engine's content. It arrives as records or
 * files if the sender is a Kvorum member and the receiver's engine is persistent; otherwise as an
 * etcd database:
 *
 * ```
 *  records, files -------------------> db-<index>/, marked as whole --+
 *  snap/<index>.snap.db --import--> db-<index>/ ----------------------+--engine.json names it--> in use
 * ```
 * The mark, or the received file, is removed last: after a crash before that, the install restarts
 * from it, and after a later crash everything is in place. The WAL records the snapshot, and the
 * hard state that commits it, before the new engine is used. Otherwise a crash could leave the
 * engine ahead of its WAL.
 */
export interface InstallContext {
  readonly fs: FileSystem;
  readonly engine: Engine;
  readonly dataDir: DataDir;
  /** Logs the engine's warnings while a store is open. */
  readonly warn: (message: string) => void;
}

/** The part of an `InstallContext` that it takes to build a store. */
export type BuildContext = Omit<InstallContext, "dataDir"> & { readonly dataDir: DataDirPaths };

/** A member's `InstallContext`, with the engine's warnings going to the server log. */
export function installContext(
  { fs, engine, logger }: Pick<InstallContext, "fs" | "engine"> & { readonly logger: Logger },
  dataDir: DataDir,
): InstallContext {
  return { fs, engine, dataDir, warn: (message) => logger.warn(message) };
}

/**
 * Saves a database as it arrives. An existing file is kept; an aborted transfer leaves nothing.
 * @param arrival distinguishes concurrent transfers: two leaders, or two attempts by one, may send
 *   the same index, and neither may move the other's partial file into place
 * @param sync for a caller that times the sync
 */
export async function saveReceivedDatabase(
  { fs, dataDir }: Pick<InstallContext, "fs" | "dataDir">,
  { index, arrival }: { readonly index: LogIndex; readonly arrival: number },
  bytes: AsyncIterable<Buffer>,
  sync: (file: GrowingFile) => Promise<void> = (file) => file.sync(),
): Promise<void> {
  const path = receivedDatabasePath(dataDir, index);
  const temporary = join(dataDir.snapDirectory, `tmp-${hex16(index)}-${arrival}`);
  if ((await fs.stat(temporary)) !== undefined) await fs.remove(temporary);
  try {
    await writeArriving(new GrowingFile(await fs.open(temporary, "create")), bytes, sync);
  } catch (error) {
    // A leader retries, perhaps for hours, so leftover partial files would fill the disk.
    throw await cleanUpAfter(error, () => removeLargeFile(fs, temporary));
  }
  if ((await fs.stat(path)) === undefined) await fs.rename(temporary, path);
  else await removeLargeFile(fs, temporary);
  await fs.syncDirectory(dataDir.snapDirectory);
}

/** Closes the file, too. */
async function writeArriving(
  file: GrowingFile,
  bytes: AsyncIterable<Buffer>,
  sync: (file: GrowingFile) => Promise<void>,
): Promise<void> {
  try {
    await writeGathered(file, bytes);
    await sync(file);
  } finally {
    await file.close();
  }
}

/** An engine beside the one in use. */
export interface BuiltStore {
  readonly backend: Backend;
  /** Its path. */
  readonly directory: string;
}

/**
 * Opens the received store, or builds one from the received database, beside the one in use.
 * @param stop aborts an import, which takes minutes for a large store; the database is kept
 * @throws StorageError "NOT_FOUND" when neither is there; BackendError "FORMAT" or MvccError
 *   "CORRUPT" when the database is corrupt
 */
export async function buildFromReceived(
  context: InstallContext,
  index: LogIndex,
  stop?: AbortSignal,
): Promise<BuiltStore> {
  const { fs, engine, dataDir, warn } = context;
  const mark = (await readReceivedMarks(context)).find((found) => found.index === index);
  if (mark !== undefined) {
    const directory = join(dataDir.memberDirectory, mark.name);
    const wasThere = (await fs.stat(directory)) !== undefined;
    const backend = await engine.open({ directory, warn });
    // The engine has created an empty store, e.g. if an older release removed this as a leftover.
    // A store that has lost its last commits does not hold the snapshot either.
    if (readPosition((bucket, key) => backend.get(bucket, key)).index < index) {
      await backend.close();
      // The next start would refuse that store, since engine.json doesn't name it.
      if (!wasThere) await removeStore({ fs, directory });
      throw missingDatabase(directory);
    }
    checkPosition(backend, index);
    return { backend, directory };
  }
  const path = receivedDatabasePath(dataDir, index);
  if ((await fs.stat(path)) === undefined) throw missingDatabase(path);
  const importFile = async (importer: ImportBoltOptions["importer"], keys?: ArrivingIndex) => {
    const file = await fs.open(path, "read");
    const onBatch: ImportBoltOptions["onBatch"] = (bucket, batch) => {
      stop?.throwIfAborted();
      keys?.add(bucket, batch);
    };
    await importBolt({ file, importer, onBatch }).finally(() => file.close());
  };
  const open = (directory: string) => {
    const { persistent } = engine.capabilities;
    const fill = persistent ? withCheckpoint({ fs, directory }, importFile) : importFile;
    return fillStore(engine, { directory, warn, fill });
  };
  const staged = StagedStore.for(context, "database", index);
  return { backend: await staged.build({ index, open }), directory: staged.directory };
}

/**
 * Makes the built engine the member's, and removes the databases received up to its index. Other
 * received stores are left to `ReceivedStores`, which may still have them open.
 */
export async function useReceived(
  context: InstallContext,
  index: LogIndex,
  directory: string,
): Promise<void> {
  const { engine, dataDir } = context;
  if (engine.capabilities.persistent)
    await new StagedStore(context, basename(directory)).commit(dataDir.storedEngine);
  await removeDatabases(context, { upTo: index, inUse: index });
}

/**
 * Removes the received databases up to an index. A non-persistent engine keeps the database at
 * index `inUse`, from which it is rebuilt at each start.
 */
export async function removeDatabases(
  { fs, engine, dataDir }: InstallContext,
  { upTo, inUse }: { readonly upTo: LogIndex; readonly inUse: LogIndex },
): Promise<void> {
  const kept = engine.capabilities.persistent ? undefined : receivedDatabasePath(dataDir, inUse);
  for (const name of await fs.list(dataDir.snapDirectory)) {
    const index = indexOfDatabase(name);
    if (index === undefined || index > upTo) continue;
    const path = join(dataDir.snapDirectory, name);
    if (path === kept) continue;
    await removeLargeFile(fs, path).catch((error: NodeJS.ErrnoException) => {
      // A database that arrived late may be discarded concurrently.
      if (error.code !== "ENOENT") throw error;
    });
  }
  await fs.syncDirectory(dataDir.snapDirectory);
}

/** At a start: removes the stores that were received but never used. */
export async function removeReceived(context: InstallContext, inUse: string): Promise<void> {
  for (const { name } of await readReceivedMarks(context)) {
    const staged = new StagedStore(context, name);
    await (staged.directory === inUse ? removeMark(context, name) : staged.abandon());
  }
}
