// Leaders' snapshots and other staged stores that are complete, but not in use yet.

import { join } from "node:path";
import { type FileSystem, hex16, type LogIndex } from "@kvorum/base";
import type { DataDirPaths } from "../data-dir-paths.ts";
import { SNAP_FILES } from "../data-dir-paths.ts";
import { StorageError } from "../storage-error.ts";

/**
 * A leader's snapshot that arrived as records or files is an engine directory beside the one in
 * use. An empty marker file in snap/ says that the directory is complete and durable; without the
 * marker it counts as incomplete.
 *
 *     member/db-<index><arrival>/   snap/db-<index><arrival>.received
 */
export interface ReceivedMark {
  readonly index: LogIndex;
  /** The name of the engine's directory within the member's directory. */
  readonly name: string;
}

type Place = { readonly fs: FileSystem; readonly dataDir: DataDirPaths };

/** Oldest first. */
export async function readReceivedMarks({ fs, dataDir }: Place): Promise<ReceivedMark[]> {
  if ((await fs.stat(dataDir.snapDirectory)) === undefined) return [];
  const marks: ReceivedMark[] = [];
  for (const file of await fs.list(dataDir.snapDirectory)) {
    const found = /^(db-([0-9a-f]{16})[0-9a-f]*)\.received$/.exec(file);
    if (found) marks.push({ name: found[1]!, index: Number.parseInt(found[2]!, 16) });
  }
  return marks;
}

/** The directory `name` is whole: its content, and the names in it, must be durable. */
export async function markReceived({ fs, dataDir }: Place, name: string): Promise<void> {
  await fs.syncDirectory(dataDir.memberDirectory);
  await fs.writeFile(markPath(dataDir, name), new Uint8Array(0));
  await fs.syncDirectory(dataDir.snapDirectory);
}

/** Must be durable before the directory loses any file: a partial store must not look complete. */
export async function removeMark({ fs, dataDir }: Place, name: string): Promise<void> {
  const path = markPath(dataDir, name);
  if ((await fs.stat(path)) === undefined) return;
  await fs.remove(path);
  await fs.syncDirectory(dataDir.snapDirectory);
}

function markPath(dataDir: DataDirPaths, name: string): string {
  return join(dataDir.snapDirectory, name + SNAP_FILES.complete);
}

/** Where a database received from the leader waits. The name is etcd's. */
export function receivedDatabasePath(
  dataDir: Pick<DataDirPaths, "snapDirectory">,
  index: LogIndex,
): string {
  return join(dataDir.snapDirectory, `${hex16(index)}${SNAP_FILES.receivedDatabase}`);
}

/** The index in the name of such a file; undefined for any other name. */
export function indexOfDatabase(name: string): LogIndex | undefined {
  const digits = /^([0-9a-f]{16})\.snap\.db$/.exec(name)?.[1];
  return digits === undefined ? undefined : Number.parseInt(digits, 16);
}

/** Whether a completely received snapshot exists for `index`, as a store or as a database. */
export async function hasReceived(place: Place, index: LogIndex): Promise<boolean> {
  if ((await place.fs.stat(receivedDatabasePath(place.dataDir, index))) !== undefined) return true;
  return (await readReceivedMarks(place)).some((mark) => mark.index === index);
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
