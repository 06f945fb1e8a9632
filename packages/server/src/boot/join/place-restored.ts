// Makes a state that was restored from the backup the member's. It is installed like a leader's
// snapshot, by the start that follows.
//
//   snap/tmp-restored --> member/jumping --> snap/<index>.snap.db --> the WAL, in one rename
//
// Until the WAL exists the member is empty, and after a kill it looks for its cluster anew.
import { join } from "node:path";
import type { FileSystem, MainRevision } from "@kvorum/base";
import {
  type DataDirPaths,
  FILES_OF_HISTORY,
  memberPath,
  SNAP_FILES,
} from "../../data-dir/data-dir-paths.ts";
import { writeJoinNote } from "../../data-dir/join-note.ts";
import { writeJumpMark } from "../../data-dir/revision-jump.ts";
import type { NewCluster } from "../../data-dir/snapshot/restore-options.ts";
import { writeLog } from "../../data-dir/snapshot/restore-snapshot.ts";
import { receivedDatabasePath } from "../../data-dir/stores/received-marks.ts";

interface Location {
  readonly fs: FileSystem;
  readonly dataDir: DataDirPaths;
}

interface Restored {
  /** It has one member. */
  readonly cluster: NewCluster;
  readonly revision: MainRevision;
  readonly founderUrls: string[];
  readonly wallMs: number;
}

/** The index of the restored state: that of the entry which adds the one member. */
export const RESTORED_INDEX = 1;

/** Where the state waits, as a snapshot file. Each start removes it. */
export function stagedPath({ snapDirectory }: DataDirPaths): string {
  return join(snapDirectory, `${SNAP_FILES.temporary}-restored`);
}

export async function placeRestored(location: Location, restored: Restored): Promise<void> {
  const { fs, dataDir } = location;
  const { cluster, revision, founderUrls, wallMs } = restored;
  await removeRestored(location);
  for (const name of FILES_OF_HISTORY) await removeIfThere(fs, join(dataDir.memberDirectory, name));
  await writeJumpMark(location, { restoredRevision: revision, restoredAtMs: wallMs });
  if (founderUrls.length > 0) await writeJoinNote(location, { founderUrls });
  await fs.rename(stagedPath(dataDir), receivedDatabasePath(dataDir, RESTORED_INDEX));
  await fs.syncDirectory(dataDir.snapDirectory);
  await writeLog(location, dataDir, cluster);
}

/** For a member without a WAL that takes another way: removes what a restore has left. */
export async function abandonRestore(location: Location): Promise<void> {
  await removeIfThere(location.fs, stagedPath(location.dataDir));
  await removeRestored(location);
}

async function removeRestored({ fs, dataDir }: Location): Promise<void> {
  const mark = memberPath(dataDir, "jumping");
  if ((await fs.stat(mark)) === undefined) return;
  await removeIfThere(fs, receivedDatabasePath(dataDir, RESTORED_INDEX));
  await fs.remove(mark);
  await fs.syncDirectory(dataDir.memberDirectory);
}

async function removeIfThere(fs: FileSystem, path: string): Promise<void> {
  if ((await fs.stat(path)) !== undefined) await fs.remove(path);
}
