// Handles a start whose WAL records a snapshot that the engine does not have.
import type { LogIndex } from "@kvorum/base";
import { readCorruptionNote } from "../data-dir/corruption-note.js";
import { keepOldStore, oldStorePath } from "../data-dir/old-stores.js";
import type { Position } from "../data-dir/position.js";
import { removeStore } from "../data-dir/remove-store.js";
import { StorageError } from "../data-dir/storage-error.js";
import { readWal } from "../data-dir/wal/read-wal.js";
import type { WalSnapshot } from "../data-dir/wal/records.js";
import {
  adopt,
  type BuiltStore,
  buildFromReceived,
  hasReceived,
  type InstallContext,
  missingDatabase,
  receivedDatabasePath,
} from "../state-machine/store/install-snapshot.js";
import { lostEngine, outdatedEngine, refuseLostRestore } from "./lost-parts.js";

/**
 * The newest snapshot that the engine's content covers: its entries are read from there. That need
 * not be the last record, since etcd may record a snapshot of its own after a leader's newer one.
 */
export function startFor(
  snapshots: readonly WalSnapshot[],
  position: Position,
): WalSnapshot | undefined {
  const covered = snapshots.filter((snapshot) => snapshot.index <= position.index);
  return covered.sort((left, right) => left.term - right.term || left.index - right.index).at(-1);
}

/** The log's snapshot records, and what the engine stands for. */
interface Found {
  readonly snapshots: readonly WalSnapshot[];
  readonly position: Position;
}

/**
 * The index of a leader's snapshot that was saved before the process ended, and that the engine has
 * yet to install. If the process ended between these two steps, the log may since have continued
 * without the snapshot; the received data may then be gone.
 * @throws StorageError "NOT_FOUND" when neither the engine, nor the log, nor a snapshot has the data
 */
export async function receivedToTakeUp(
  context: InstallContext,
  found: Found,
): Promise<LogIndex | undefined> {
  const { fs, dataDir } = context;
  const { snapshots, position } = found;
  const index = Math.max(0, ...snapshots.map((snapshot) => snapshot.index));
  if (index <= position.index) return undefined;
  const received = await newestReceived(context, found);
  if (received?.index === index) return index;
  refuseLostRestore(dataDir, found);
  const { index: from, term } = received ?? startFor(snapshots, position) ?? { index: 0, term: 0 };
  const snapshot = { index: from, term };
  let cause: unknown;
  try {
    const log = await readWal({ fs, directory: dataDir.walDirectory, snapshot });
    const reaches = (log.entries.at(-1)?.index ?? 0) >= index && log.replacedBy === undefined;
    if (reaches) return received?.index;
  } catch (error) {
    // A read that fails says nothing about the log.
    if (!(error instanceof StorageError) || error.code === "IO") throw error;
    cause = error;
  }
  if (!context.engine.capabilities.persistent)
    throw missingDatabase(receivedDatabasePath(dataDir, index), cause);
  if (position.index === 0) throw lostEngine(dataDir, cause);
  throw outdatedEngine(dataDir, { stored: position.index, snapshot: index }, cause);
}

/** Not always that with the highest index: after a crash another leader may have sent an older one. */
async function newestReceived(
  context: InstallContext,
  { snapshots, position }: Found,
): Promise<WalSnapshot | undefined> {
  for (const snapshot of snapshots.toSorted((left, right) => right.index - left.index)) {
    if (snapshot.index > position.index && (await hasReceived(context, snapshot.index)))
      return snapshot;
  }
  return undefined;
}

/**
 * Makes the received store the member's, and removes the one before it, which must be closed. One
 * that was noted as corrupt is kept.
 * @returns it, open; the caller closes it
 * @throws what `buildFromReceived` and `adopt` throw; nothing stays open then
 */
export async function takeUpReceived(
  context: InstallContext,
  index: LogIndex,
  signal?: AbortSignal,
): Promise<BuiltStore> {
  const built = await buildFromReceived(context, index, signal);
  try {
    await keepIfCorrupt(context);
    await adopt(context, index, built.directory);
    const { engineDirectory } = context.dataDir;
    if (context.engine.capabilities.persistent) {
      // No log write waits yet; steps would only hold up the start.
      await removeStore({ fs: context.fs, directory: engineDirectory, skipsPauses: () => true });
    }
  } catch (error) {
    await built.backend.close();
    throw error;
  }
  return built;
}

/** The received store may be that of a repair which was cut off just before its switch. */
async function keepIfCorrupt(context: InstallContext): Promise<void> {
  const note = await readCorruptionNote(context);
  if (note === undefined || !context.engine.capabilities.persistent) return;
  const path = oldStorePath(context.dataDir, note);
  const kept = await keepOldStore(context, { path, reason: note.error });
  if (kept !== undefined) context.warn(`the old store is kept in ${kept}, and may be deleted`);
}
