import { dirname } from "node:path";
import type { View } from "@kvorum/backends";
import {
  type BoltStream,
  type BoundedBucket,
  SNAPSHOT_HASH_BYTES,
  snapshotFileStream,
  snapshotStream,
  snapshotStreamWithin,
  writeBoltFileTo,
} from "@kvorum/backends/boltfile";
import type { Clock, File } from "@kvorum/base";
import { removeLargeFile } from "../remove-large-file.ts";
import { asStorageError } from "./as-storage-error.ts";
import { endWith } from "./end-with.ts";
import { SPOOL_FREE_BYTES_MIN } from "./limits.ts";
import { runAhead } from "./run-ahead.ts";
import { createAnew, type SpoolLocation } from "./spool-location.ts";

/** What is known in advance of a view's largest bucket. */
export interface Bounded {
  readonly bucket: BoundedBucket;
  readonly clock: Clock;
  /** As that of `runAhead`. */
  readonly patienceMs?: number;
}

/** Bytes done of all bytes; the last report says all of them. */
export type SnapshotProgress = (progress: {
  readonly doneBytes: number;
  readonly totalBytes: number;
}) => void;

/**
 * The content of a view as an etcd snapshot file: a bolt database, then its SHA-256. The same
 * content gives the same bytes on every engine, except for pages of zeros when `bounded` is used.
 *
 * A slow receiver should not hold up the engine, which can't reuse what a view pins. So with a
 * spool the view is scanned once, with little or no waiting for the receiver, and then closed:
 * - With a usable bound on its largest bucket, the stream begins at once. What the receiver has not
 *   taken waits in memory and then in the spool; see `runAhead`.
 * - Without one, the database is built in the spool and the stream begins when it is complete,
 *   because its first page states its length. If the disk is nearly full, an extra scan finds the
 *   length instead.
 *
 * Without a spool the view is scanned twice and needs no disk; it is closed when the stream ends.
 *
 * The view belongs to the stream: it is closed in any case, also when this rejects. A stream that
 * is not read to its end must be ended with `chunks.return()`.
 * @throws BackendError of the view, or "CORRUPT" when the view breaks the key order; StorageError
 *   "NO_SPACE" | "IO" of the spool
 */
export async function saveSnapshot(
  view: View,
  spool?: SpoolLocation,
  bounded?: Bounded,
): Promise<BoltStream> {
  if (spool !== undefined) return saveThrough(view, spool, bounded);
  try {
    const stream = await snapshotStream(view);
    return { ...stream, chunks: endWith(stream.chunks, () => view.close()) };
  } catch (error) {
    await view.close();
    throw error;
  }
}

/** The same without the hash, as members send it to each other: the bolt database alone. */
export async function saveDatabase(
  view: View,
  spool: SpoolLocation,
  bounded?: Bounded,
): Promise<BoltStream> {
  const { totalBytes, chunks, memory } = await saveSnapshot(view, spool, bounded);
  const databaseBytes = totalBytes - SNAPSHOT_HASH_BYTES;
  // A generator that never began doesn't end its source.
  const database = endWith(
    firstBytes(chunks, databaseBytes),
    async () => void (await chunks.return()),
  );
  return { totalBytes: databaseBytes, chunks: database, memory };
}

async function* firstBytes(
  chunks: AsyncGenerator<Buffer, void, undefined>,
  count: number,
): AsyncGenerator<Buffer, void, undefined> {
  let left = count;
  for await (const chunk of chunks) {
    yield chunk.subarray(0, left);
    left -= chunk.length;
    if (left <= 0) return;
  }
}

async function saveThrough(
  view: View,
  spool: SpoolLocation,
  bounded: Bounded | undefined,
): Promise<BoltStream> {
  if (bounded === undefined) return spoolSnapshot(view, spool);
  let stream: BoltStream | undefined;
  try {
    stream = await snapshotStreamWithin(view, bounded.bucket);
    // A spool that fills the disk would end the member.
    const freeBytes = await spool.fs.freeBytes?.(dirname(spool.path));
    if (freeBytes !== undefined && freeBytes < SPOOL_FREE_BYTES_MIN)
      stream ??= await snapshotStream(view);
  } catch (error) {
    await view.close();
    throw error;
  }
  if (stream === undefined) return spoolSnapshot(view, spool);
  const { bucket: _, ...pace } = bounded;
  return runAhead(stream, { spool, ...pace, ended: () => view.close() });
}

async function spoolSnapshot(view: View, { fs, path }: SpoolLocation): Promise<BoltStream> {
  let file: File | undefined;
  const discard = async (): Promise<void> => {
    if (file === undefined) return;
    await file.close();
    await removeLargeFile(fs, path);
  };
  const write = async (): Promise<BoltStream> => {
    file = await createAnew(fs, path);
    return snapshotFileStream(file, await writeBoltFileTo(view, file));
  };
  try {
    // Closing the view fails when the engine is closed meanwhile.
    const stream = await write().finally(() => view.close());
    return { ...stream, chunks: endWith(stream.chunks, discard) };
  } catch (error) {
    await discard();
    throw asStorageError(error, "save a snapshot to", path);
  }
}
