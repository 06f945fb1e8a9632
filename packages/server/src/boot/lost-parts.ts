// Checks that refuse a start when the engine and the WAL don't belong together, and their errors.
import { type Backend, type Bucket, REPAIR_MEMBER, REPLACE_MEMBER } from "@kvorum/backends";
import { type FileSystem, hexId, type LogIndex, type MemberId, utf8 } from "@kvorum/base";
import { decodeConfChange, EntryType } from "@kvorum/raft";
import { type DataDirPaths, dataDirPaths } from "../data-dir/data-dir-paths.js";
import type { Position } from "../data-dir/position.js";
import { StorageError } from "../data-dir/storage-error.js";
import { hasWal } from "../data-dir/wal/read-wal.js";
import { FOUNDING_TERM, type WalSnapshot } from "../data-dir/wal/records.js";
import type { OpenedRaftLog } from "../replication/consensus/log/open-raft-log.js";
import type { MemberOptions } from "./member-options.js";

/** Refuses an engine that has data but no log: the last acknowledged writes were in the log. */
export function refuseLostLog({ path, walDirectory }: DataDirPaths, position: Position): void {
  if (position.index === 0) return;
  throw new StorageError(
    "NOT_FOUND",
    `${path} holds data up to index ${position.index}, but there is no log in ${walDirectory}. If ` +
      "the WAL is kept elsewhere, name its directory with --wal-dir; if it was lost, " +
      `${REPLACE_MEMBER}. kvorumutl snapshot save --accept-wal-loss makes a snapshot of these ` +
      "data. Nothing was changed.",
    { path: walDirectory },
  );
}

/** The log from before a restore would be applied to the restored data. */
export async function refuseOldLog(
  fs: FileSystem,
  { path, walDirectory }: DataDirPaths,
  position: Position,
): Promise<void> {
  const own = dataDirPaths(path).walDirectory;
  if (position.term !== FOUNDING_TERM || !(await hasWal(fs, own))) return;
  // Equal modification times mean the same directory, even if it is reached by another path.
  if ((await fs.stat(own))?.modifiedMs === (await fs.stat(walDirectory))?.modifiedMs) return;
  throw new StorageError(
    "EXISTS",
    `${path} was restored with its log in ${own}, but --wal-dir names another in ${walDirectory}. ` +
      `Replace that log with the one from the restore; if it is there already, remove ${own}. ` +
      "Nothing was changed.",
    { path: walDirectory },
  );
}

/**
 * Like `refuseOldLog`, for a restore that was given another --wal-dir. Only a restore leaves
 * revisions in an engine that is still in the founding term, and a restore's log has a snapshot
 * record of that term.
 */
export async function refuseOtherLog(
  { path, walDirectory }: DataDirPaths,
  backend: Backend,
  found: { readonly snapshots: readonly WalSnapshot[]; readonly position: Position },
): Promise<void> {
  const { snapshots, position } = found;
  if (walDirectory === dataDirPaths(path).walDirectory) return;
  if (position.term !== FOUNDING_TERM || snapshots.some(({ term }) => term === FOUNDING_TERM))
    return;
  if (!(await hasRecords(backend, "key"))) return;
  throw new StorageError(
    "EXISTS",
    `${path} was restored from a snapshot, but the log in ${walDirectory} is from before that. ` +
      "Start with the --wal-dir that the restore was given.",
    { path: walDirectory },
  );
}

/**
 * The entries of another cluster's log would be applied to the store. A store remembers all members
 * since its cluster was founded or restored, so it must know one of those that its log names.
 * @throws StorageError "EXISTS"
 */
export async function refuseForeignLog(
  { path, walDirectory }: DataDirPaths,
  backend: Backend,
  log: Pick<OpenedRaftLog, "memberId" | "clusterId" | "confState" | "entries">,
): Promise<void> {
  const named = firstMembersOf(log);
  const knows = (id: MemberId): boolean => isMemberIn(backend, id) || isRemovedIn(backend, id);
  if (named.length === 0 || [log.memberId, ...named].some(knows)) return;
  if (!(await hasRecords(backend, "members"))) return;
  throw new StorageError(
    "EXISTS",
    `the log in ${walDirectory} is of cluster ${hexId(log.clusterId)}, and the data in ${path} know ` +
      "none of its members. Name the log of these data with --wal-dir. Nothing of it was applied.",
    { path: walDirectory },
  );
}

function isMemberIn(backend: Backend, id: MemberId): boolean {
  return backend.get("members", utf8(hexId(id))) !== undefined;
}

export function isRemovedIn(backend: Backend, id: MemberId): boolean {
  return backend.get("members_removed", utf8(hexId(id))) !== undefined;
}

/**
 * Another member's log looks like damage if it ends too early for the store, or begins too late. If
 * --wal-dir is set, adds a hint about this to such an error; returns other errors unchanged.
 */
export function doubtingLog({ walDir }: Pick<MemberOptions, "walDir">, error: unknown): unknown {
  const isOfFiles = error instanceof StorageError && ["CORRUPT", "NOT_FOUND"].includes(error.code);
  if (!walDir || !isOfFiles) return error;
  const message = `${error.message} (First make sure that ${walDir} is this member's log.)`;
  return new StorageError(error.code, message, error);
}

/** The members at the log's start: its snapshot's voters, or the one its first entry adds. */
function firstMembersOf({
  confState,
  entries: [first],
}: Pick<OpenedRaftLog, "confState" | "entries">): readonly MemberId[] {
  if (confState !== undefined && confState.voters.length > 0) return confState.voters;
  if (first?.index !== 1 || first.type !== EntryType.ConfChange) return [];
  const change = decodeConfChange(first.type, first.data);
  return change !== undefined && "nodeId" in change ? [change.nodeId] : [];
}

async function hasRecords(backend: Backend, bucket: Bucket): Promise<boolean> {
  const view = await backend.view();
  try {
    for await (const _ of view.scan(bucket)) return true;
    return false;
  } finally {
    await view.close();
  }
}

/** The log of a restore begins at index 1, like any other, but has none of the data. */
export function refuseLostRestore(
  paths: DataDirPaths,
  found: { readonly snapshots: readonly WalSnapshot[]; readonly position: Position },
): void {
  const { snapshots, position } = found;
  const isLost = snapshots.some(
    ({ term, index }) => term === FOUNDING_TERM && index > position.index,
  );
  if (isLost) throw lostEngine(paths);
}

/** The engine is empty, and the log does not have all that it had. */
export function lostEngine({ engineDirectory }: DataDirPaths, cause?: unknown): StorageError {
  return new StorageError(
    "NOT_FOUND",
    `${engineDirectory} has lost its data, and the log does not have them all`,
    {
      path: engineDirectory,
      cause,
      isStoreLost: true,
      remedy: `if its files were moved, or their disk is not mounted, put them back; otherwise ${REPAIR_MEMBER}`,
    },
  );
}

/** The engine is at an entry from which the log does not lead to its newest snapshot. */
export function outdatedEngine(
  { engineDirectory }: DataDirPaths,
  indexes: { readonly stored: LogIndex; readonly snapshot: LogIndex },
  cause?: unknown,
): StorageError {
  return new StorageError(
    "NOT_FOUND",
    // The text in parentheses is etcd's, which operators search for.
    `${engineDirectory} is at index ${indexes.stored}, but the WAL needs the store of index ` +
      `${indexes.snapshot}: it was rolled back, or a snapshot of the leader was deleted (failed to ` +
      "find database snapshot file (snap: snapshot file doesn't exist))",
    { path: engineDirectory, cause, isStoreLost: true, remedy: REPAIR_MEMBER },
  );
}

/** The engine's directory is gone, which no unmounted volume explains. */
export function missingEngine({ engineDirectory: path }: DataDirPaths): StorageError {
  return new StorageError("NOT_FOUND", `${path} is missing`, { path, isStoreLost: true });
}
