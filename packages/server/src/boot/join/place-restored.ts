// Makes a state that was restored from the backup the member's. It is installed like a leader's
// snapshot, by the start that follows.
//
//   staged in snap/ --> member/jumping --> moved into place --> the WAL, in one rename
//
// The state is the member's store itself, so a restore needs the disk space of one store. For an
// engine that is not persistent it is a snapshot file, from which each start rebuilds the store.
// Until the WAL exists the member is empty, and after a kill it looks for its cluster anew.
import { join } from "node:path";
import { type FileSystem, type LogIndex, removeIfPresent } from "@kvorum/base";
import { INDEX_ENDING, TOMBSTONES_ENDING } from "@kvorum/mvcc";
import {
  checkpointPath,
  type DataDirPaths,
  FILES_OF_HISTORY,
  memberPath,
  SNAP_FILES,
} from "../../data-dir/data-dir-paths.ts";
import { writeJoinNote } from "../../data-dir/join-note.ts";
import { readJumpMark, writeJumpMark } from "../../data-dir/revision-jump.ts";
import type { NewCluster } from "../../data-dir/snapshot/restore-options.ts";
import { writeLog } from "../../data-dir/snapshot/restore-snapshot.ts";
import { receivedDatabasePath } from "../../data-dir/stores/received-marks.ts";
import { StagedStore } from "../../data-dir/stores/staged-store.ts";
import type { Staged } from "./backup-watch.ts";

interface Location {
  readonly fs: FileSystem;
  readonly dataDir: DataDirPaths;
}

interface Restored extends Staged {
  /** It has one member. */
  readonly cluster: NewCluster;
  readonly founderUrls: string[];
  readonly wallMs: number;
}

/**
 * Where the state waits: a directory with a store and its index checkpoint, or a snapshot file. Each
 * start removes it.
 */
export function stagedPath({ snapDirectory }: DataDirPaths): string {
  return join(snapDirectory, `${SNAP_FILES.replay}restored`);
}

export function stagedStorePath(dataDir: DataDirPaths): string {
  return join(stagedPath(dataDir), "store");
}

export async function placeRestored(location: Location, restored: Restored): Promise<void> {
  const { fs, dataDir } = location;
  const { cluster, revision, index, founderUrls, wallMs } = restored;
  await removeRestored(location);
  for (const name of FILES_OF_HISTORY)
    await removeIfPresent(fs, join(dataDir.memberDirectory, name), { recursive: true });
  await writeJumpMark(location, { restoredRevision: revision, restoredAtMs: wallMs, index });
  if (founderUrls.length > 0) await writeJoinNote(location, { founderUrls });
  const staged = stagedPath(dataDir);
  if ((await fs.stat(staged))?.isDirectory) {
    const store = restoredStore(location, index);
    const built = stagedStorePath(dataDir);
    for (const ending of [INDEX_ENDING, TOMBSTONES_ENDING]) {
      const from = checkpointPath(built) + ending;
      if (await fs.stat(from)) await fs.rename(from, checkpointPath(store.directory) + ending);
    }
    await fs.rename(built, store.directory);
    await fs.remove(staged, { recursive: true });
    await store.markComplete();
  } else {
    await fs.rename(staged, receivedDatabasePath(dataDir, index));
    await fs.syncDirectory(dataDir.snapDirectory);
  }
  await writeLog(location, dataDir, { ...cluster, index });
}

/** Removes what a restore has left. The member must have no WAL. */
export async function abandonRestore(location: Location): Promise<void> {
  await removeIfPresent(location.fs, stagedPath(location.dataDir), { recursive: true });
  await removeRestored(location);
}

function restoredStore(location: Location, index: LogIndex): StagedStore {
  return StagedStore.for(location, "restore", index);
}

async function removeRestored(location: Location): Promise<void> {
  const { fs, dataDir } = location;
  const mark = memberPath(dataDir, "jumping");
  if ((await fs.stat(mark)) === undefined) return;
  const { index = 1 } = await readJumpMark(location);
  await removeIfPresent(fs, receivedDatabasePath(dataDir, index), { recursive: true });
  await restoredStore(location, index).abandon();
  // Without the mark, a start would take that store for the member's data.
  await fs.syncDirectory(dataDir.memberDirectory);
  await fs.remove(mark);
  await fs.syncDirectory(dataDir.memberDirectory);
}
