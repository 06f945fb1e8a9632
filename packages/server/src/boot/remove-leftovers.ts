// What a start removes from the data directory.

import { join } from "node:path";
import { type FileSystem, messageOf } from "@kvorum/base";
import type { DataDirPaths } from "../data-dir/data-dir-paths.ts";
import { SNAP_FILES } from "../data-dir/data-dir-paths.ts";
import {
  indexOfDatabase,
  readReceivedMarks,
  receivedDatabasePath,
  removeMark,
} from "../data-dir/stores/received-marks.ts";
import { findLeftovers } from "../data-dir/stores/unnamed-stores.ts";
import { readValidSnapshots } from "../data-dir/wal/read-wal.ts";
import type { MemberOptions } from "./member-options.ts";

/** Files of snapshots that were being made when the process ended. */
export async function removeTemporary(fs: FileSystem, snapDirectory: string): Promise<void> {
  for (const name of await fs.list(snapDirectory)) {
    const path = join(snapDirectory, name);
    if (name.startsWith(SNAP_FILES.replay)) await fs.remove(path, { recursive: true });
    // Any other directory is somebody else's.
    else if (name.startsWith(SNAP_FILES.temporary) && !(await fs.stat(path))?.isDirectory)
      await fs.remove(path);
  }
}

/**
 * Gives up the snapshots that arrived whole but were never recorded in the log; their leader sends
 * them again. Databases are removed, and stores become leftovers.
 * @returns whether a database went
 */
export async function discardUnlogged(
  { fs, logger }: Pick<MemberOptions, "fs" | "logger">,
  dataDir: DataDirPaths,
): Promise<boolean> {
  const marks = await readReceivedMarks({ fs, dataDir });
  const databases = (await fs.list(dataDir.snapDirectory)).flatMap((n) => indexOfDatabase(n) ?? []);
  const indexes = [...marks.map(({ index }) => index), ...databases];
  if (indexes.length === 0) return false;
  // Older segments are not read: damage in them keeps no member from starting.
  const snapshots = await readValidSnapshots(fs, dataDir.walDirectory, Math.min(...indexes));
  const logged = Math.max(0, ...snapshots.map(({ index }) => index));
  for (const { index, name } of marks) if (index > logged) await removeMark({ fs, dataDir }, name);
  const unlogged = databases.filter((index) => index > logged);
  for (const path of unlogged.map((index) => receivedDatabasePath(dataDir, index))) {
    await fs.remove(path);
    logger.info(REMOVED, { path });
  }
  return unlogged.length > 0;
}

const REMOVED = "removed what a snapshot of the leader has left behind";

/**
 * Removes the stores that a snapshot of the leader has left behind, and logs each. One that is a link or
 * a mount stays, as does one that can't be removed.
 * @param used the directories of engines that stay
 * @returns whether anything went
 */
export async function removeLeftovers(
  { fs, logger }: Pick<MemberOptions, "fs" | "logger">,
  dataDir: DataDirPaths,
  used: readonly string[],
): Promise<boolean> {
  let isAnyRemoved = false;
  for (const path of await findLeftovers({ fs, dataDir }, used)) {
    if (await fs.isElsewhere?.(path)) {
      logger.warn("a store that is no longer in use is a link or a mount; remove it by hand", {
        path,
      });
      continue;
    }
    try {
      await fs.remove(path, { recursive: true });
      logger.info(REMOVED, { path });
      isAnyRemoved = true;
    } catch (error) {
      const text = "failed to remove what a snapshot of the leader has left behind";
      logger.warn(text, { path, error: messageOf(error) });
    }
  }
  return isAnyRemoved;
}
