import { basename, join } from "node:path";
import type { Backend, Engine } from "@kvorum/backends";
import { cleanUpAfter, type FileSystem, hex16, type LogIndex, writeGathered } from "@kvorum/base";
import type { ArrivingIndex } from "@kvorum/mvcc";
import type { DataDir } from "../../data-dir/data-dir.js";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.js";
import { readPosition } from "../../data-dir/position.js";
import { readReceivedMarks, removeMark } from "../../data-dir/received-marks.js";
import { removeLargeFile } from "../../data-dir/remove-large-file.js";
import { removeStore } from "../../data-dir/remove-store.js";
import { fillStore, withCheckpoint } from "../../data-dir/snapshot/fill-store.js";
import { GrowingFile } from "../../data-dir/snapshot/growing-file.js";
import { type ImportBoltOptions, importBolt } from "../../data-dir/snapshot/import-bolt.js";
import { StorageError } from "../../data-dir/storage-error.js";
import type { Logger } from "../../shared/observe/logger.js";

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

/** Where a database received from the leader waits. The name is etcd's. */
export function receivedDatabasePath(
  dataDir: Pick<DataDir, "snapDirectory">,
  index: LogIndex,
): string {
  return join(dataDir.snapDirectory, `${hex16(index)}.snap.db`);
}

/** The index in the name of such a file; undefined for any other name. */
export function indexOfDatabase(name: string): LogIndex | undefined {
  const digits = /^([0-9a-f]{16})\.snap\.db$/.exec(name)?.[1];
  return digits === undefined ? undefined : Number.parseInt(digits, 16);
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

/** Whether a completely received snapshot exists for `index`. */
export async function hasReceived(context: InstallContext, index: LogIndex): Promise<boolean> {
  if ((await context.fs.stat(receivedDatabasePath(context.dataDir, index))) !== undefined)
    return true;
  return (await readReceivedMarks(context)).some((mark) => mark.index === index);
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
    const backend = await engine.open({ directory, warn });
    // The engine has created an empty store, e.g. if an older release removed this as a leftover.
    if (readPosition((bucket, key) => backend.get(bucket, key)).index === 0) {
      await backend.close();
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
  return buildStore(context, directoryFor(dataDir, index), { index, open });
}

/** How a store gets its content. */
export interface StoreContent {
  /** The index that the content must be at. */
  readonly index: LogIndex;
  /** Creates the store in a directory that doesn't exist yet. */
  readonly open: (directory: string) => Promise<Backend>;
  /** May refuse the complete store. */
  readonly check?: (backend: Backend) => void;
}

/** Builds a store in a new directory called `name`. Leaves nothing behind if it fails. */
export async function buildStore(
  { fs, dataDir }: BuildContext,
  name: string,
  { index, open, check }: StoreContent,
): Promise<BuiltStore> {
  const directory = join(dataDir.memberDirectory, name);
  await removeStore({ fs, directory });
  let backend: Backend | undefined;
  try {
    backend = await open(directory);
    checkPosition(backend, index);
    check?.(backend);
    return { backend, directory };
  } catch (error) {
    // A store that has failed reports the same error again when it is closed.
    await backend?.close().catch(() => {});
    throw await cleanUpAfter(error, () => removeStore({ fs, directory }));
  }
}

/** @throws StorageError "CORRUPT" when the content is at another index */
function checkPosition(backend: Backend, index: LogIndex): void {
  const found = readPosition((bucket, key) => backend.get(bucket, key));
  if (found.index === index) return;
  const what = `the leader's store is at index ${found.index}`;
  throw new StorageError("CORRUPT", `${what}, not for its snapshot's index ${index}`);
}

export function missingDatabase(path: string, cause?: unknown): StorageError {
  return new StorageError(
    "NOT_FOUND",
    `failed to find database snapshot file (snap: snapshot file doesn't exist): ${path}`,
    {
      path,
      cause,
      isStoreLost: true,
      remedy: "remove this member, delete its data directory, and add it again",
    },
  );
}

/**
 * Makes the built engine the member's, and removes the databases received up to its index. Other
 * received stores are left to `ReceivedStores`, which may still have them open.
 */
export async function adopt(
  context: InstallContext,
  index: LogIndex,
  directory: string,
): Promise<void> {
  const { engine, dataDir } = context;
  if (engine.capabilities.persistent) await dataDir.useEngineDirectory(basename(directory));
  await removeDatabases(context, { upTo: index, inUse: index });
  await removeMark(context, basename(directory));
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
    await removeMark(context, name);
    const directory = join(context.dataDir.memberDirectory, name);
    if (directory !== inUse)
      await removeStore({ fs: context.fs, directory, skipsPauses: () => true });
  }
}

/** Avoids the name of the directory in use, whose open files may outlive its removal. */
function directoryFor(dataDir: DataDir, index: LogIndex): string {
  const name = `db-${hex16(index)}`;
  return name === basename(dataDir.engineDirectory) ? `${name}0` : name;
}
