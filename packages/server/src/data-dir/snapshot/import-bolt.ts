import { BUCKETS, type Bucket, batchBytes, type FastBatch, packedOf } from "@kvorum/backends";
import { readBoltFile } from "@kvorum/backends/boltfile";
import type { File } from "@kvorum/base";
import { revisionKeyMain } from "@kvorum/mvcc";
import { StorageError } from "../storage-error.ts";
import type { Importer } from "./importer.ts";
import { IMPORT_REVISION_MAX } from "./limits.ts";
import type { SnapshotProgress } from "./save-snapshot.ts";

export interface ImportBoltOptions {
  /** A db file of etcd, or a snapshot; open for reading and left open. */
  readonly file: File;
  readonly importer: Pick<Importer, "add">;
  /** Buckets to leave out. */
  readonly exclude?: readonly Bucket[];
  /** Sees each batch before it is imported, and may delay it. It must copy what it keeps. */
  readonly onBatch?: ((bucket: Bucket, batch: FastBatch) => void | Promise<void>) | undefined;
  readonly onProgress?: SnapshotProgress;
}

export interface ImportReport {
  readonly records: number;
  /** Buckets of the file that etcd 3.7 doesn't have; their content was left out. */
  readonly unknownBuckets: readonly string[];
  /** Main part of the last revision in bucket "key"; 0 when it is empty. */
  readonly latestRevision: number;
}

/**
 * Imports the records of a bolt file.
 * @throws BackendError "FORMAT" when the file is corrupt; errors of the importer
 */
export async function importBolt(options: ImportBoltOptions): Promise<ImportReport> {
  const { file, importer, exclude = [], onBatch, onProgress } = options;
  const bolt = await readBoltFile(file);
  const known = BUCKETS.filter((bucket) => bolt.buckets.includes(bucket));
  const totalBytes = bolt.sizeBytes;
  let [records, doneBytes, latestRevision] = [0, 0, 0];
  for (const bucket of known) {
    if (exclude.includes(bucket)) continue;
    for await (const batch of bolt.scan(bucket)) {
      if (bucket === "key") latestRevision = countableRevisionOf(batch);
      records += packedOf(batch).count;
      doneBytes += batchBytes(batch);
      await onBatch?.(bucket, batch);
      await importer.add(bucket, batch);
      // Pages hold headers and free space too, so this stays below the total until the end.
      onProgress?.({ doneBytes, totalBytes });
    }
  }
  onProgress?.({ doneBytes: totalBytes, totalBytes });
  const unknownBuckets = bolt.buckets.filter((name) => !known.includes(name as Bucket));
  return { records, unknownBuckets, latestRevision };
}

/**
 * The last main revision in a batch of bucket "key"; 0 if that key is too short to hold one.
 * @throws as `requireCountable`
 */
export function countableRevisionOf(batch: FastBatch): number {
  const { count, bytes, bounds } = packedOf(batch);
  const key = bytes.subarray(bounds[3 * count - 3], bounds[3 * count - 2]);
  const revision = key.length < MAIN_REVISION_BYTES ? 0 : revisionKeyMain(key);
  requireCountable(revision);
  return revision;
}

/**
 * Refuses a revision that is too large for Kvorum. etcd's revisions go up to 2^63, and some users
 * restore far ahead, with a time in nanoseconds as --bump-revision.
 * @throws StorageError "INVALID"
 */
export function requireCountable(revision: number): void {
  if (revision <= IMPORT_REVISION_MAX) return;
  throw new StorageError(
    "INVALID",
    `the store would be at revision ${revision}, but Kvorum takes one only up to ` +
      `${IMPORT_REVISION_MAX}. Bump it by less, or copy its keys with make-mirror`,
  );
}

const MAIN_REVISION_BYTES = 8;
