import { dirname } from "node:path";
import { type FileSystem, removeIfPresent } from "@kvorum/base";

/**
 * The location of one engine directory's checkpoint. Its files are named `path` plus a suffix, and
 * their directory must exist.
 */
export interface CheckpointLocation {
  readonly fs: FileSystem;
  readonly path: string;
}

/** Identifies a checkpoint. The tombstone file repeats it, to show which one it belongs to. */
export interface CheckpointHeader {
  readonly version: typeof FORMAT_VERSION;
  /** The checkpoint holds the index as it was at this revision. */
  readonly revision: number;
  /** The revision of the last compaction at that time; -1 for none. */
  readonly compactRevision: number;
}

/** Increment it when the file format changes. Files of another version are ignored. */
export const FORMAT_VERSION = 1;

export const INDEX_ENDING = ".index";
export const TOMBSTONES_ENDING = ".tombstones";

export function encodeHeader(header: CheckpointHeader): Buffer {
  return Buffer.from(JSON.stringify(header));
}

/** Decodes a payload that has passed its checksum. @returns undefined for another version */
export function decodeHeader(payload: Buffer): CheckpointHeader | undefined {
  const header = JSON.parse(payload.toString("utf8")) as CheckpointHeader;
  return header.version === FORMAT_VERSION ? header : undefined;
}

/**
 * Removes it durably: a checkpoint from another history may seem to fit once the store has grown
 * past its revision.
 */
export async function removeCheckpoint({ fs, path }: CheckpointLocation): Promise<void> {
  for (const ending of [INDEX_ENDING, TOMBSTONES_ENDING]) await removeIfPresent(fs, path + ending);
  await fs.syncDirectory(dirname(path));
}
