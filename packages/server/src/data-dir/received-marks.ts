import { join } from "node:path";
import { type FileSystem, hex16, type LogIndex } from "@kvorum/base";
import type { DataDirPaths } from "./data-dir-paths.js";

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

/** @param arrival distinguishes snapshots of one index */
export function receivedName(index: LogIndex, arrival: number): string {
  return `db-${hex16(index)}${arrival.toString(16)}`;
}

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
  return join(dataDir.snapDirectory, `${name}.received`);
}
