import { BUCKETS, type Bucket, type FillingStore, type ScanBatch } from "@kvorum/backends";
import { readBoltFile } from "@kvorum/backends/boltfile";
import type { File } from "@kvorum/base";
import { StorageError } from "../storage-error.js";
import { Importer } from "./importer.js";
import { IMPORT_REVISION_MAX } from "./limits.js";
import type { SnapshotProgress } from "./save-snapshot.js";

export interface ImportBoltOptions {
  /** A db file of etcd, or a snapshot; open for reading and left open. */
  readonly file: File;
  /** Should hold nothing: what it has stays, unless the file has the same key. */
  readonly backend: Pick<FillingStore, "commit">;
  /** Buckets to leave out. */
  readonly exclude?: readonly Bucket[];
  /** Sees the records before they are committed. */
  readonly onBatch?: ((bucket: Bucket, batch: ScanBatch) => void) | undefined;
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
 * Copies a bolt file into an engine. It keeps reading while the previous commit is in flight, so
 * that memory holds two commits whatever the size of the file. When it rejects, the engine holds a
 * part of the content and should be discarded.
 * @throws BackendError "FORMAT" when the file is corrupt; those of `Backend.commit`
 */
export async function importBolt(options: ImportBoltOptions): Promise<ImportReport> {
  const { file, backend, exclude = [], onBatch, onProgress } = options;
  const bolt = await readBoltFile(file);
  const known = BUCKETS.filter((bucket) => bolt.buckets.includes(bucket));
  const totalBytes = bolt.sizeBytes;
  const importer = new Importer(backend, (doneBytes) => {
    // Pages hold free space too: the estimate stays below the total until the end.
    onProgress?.({ doneBytes: Math.min(doneBytes, totalBytes), totalBytes });
  });
  let lastRevision: Uint8Array | undefined;
  try {
    for (const bucket of known) {
      if (exclude.includes(bucket)) continue;
      for await (const batch of bolt.scan(bucket)) {
        if (bucket === "key") {
          lastRevision = batch.keys.at(-1) ?? lastRevision;
          if (lastRevision !== undefined) requireCountable(mainRevision(lastRevision));
        }
        onBatch?.(bucket, batch);
        await importer.add(bucket, batch);
      }
    }
    await importer.finish();
  } catch (error) {
    await importer.abandon();
    throw error;
  }
  onProgress?.({ doneBytes: totalBytes, totalBytes });
  return {
    records: importer.records,
    unknownBuckets: bolt.buckets.filter((name) => !(known as readonly string[]).includes(name)),
    latestRevision: lastRevision === undefined ? 0 : mainRevision(lastRevision),
  };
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

/** A revision key starts with the main revision, 8 big-endian bytes. */
export function mainRevision(key: Uint8Array): number {
  return key.length < 8 ? 0 : Number(Buffer.from(key).readBigInt64BE(0));
}
