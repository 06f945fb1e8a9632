import { BUCKETS, type Bucket, type PackedRecords, packedOf, type View } from "@kvorum/backends";
import { crc32c } from "@kvorum/base/checksum";

/** Count and hash of one bucket's records. Neither depends on the engine or on its batch sizes. */
export interface BucketHash {
  readonly records: number;
  /** The total size of the keys and values, uncompressed. */
  readonly bytes: number;
  /** CRC-32C, as for HashKV, of all keys and values in order. */
  readonly contentHash: number;
  /** The same of their lengths, which fix where each key and value ends. */
  readonly lengthsHash: number;
}

/**
 * What a conversion compares between source and copy. Unlike the store's digest it covers the values
 * of revisions, and the order of all records.
 */
export type ContentHashes = ReadonlyMap<Bucket, BucketHash>;

/** Sees each batch; it must copy what it keeps. `bytes` counts keys and values. */
export type BatchListener = (bucket: Bucket, records: PackedRecords, bytes: number) => void;

/**
 * Reads every record of a view, which also verifies each record's checksum.
 * @throws errors of the view and of `onBatch`
 */
export async function hashesOf(view: View, onBatch: BatchListener): Promise<ContentHashes> {
  const hashes = new Map<Bucket, BucketHash>();
  for (const bucket of BUCKETS) {
    let hash: BucketHash = { records: 0, bytes: 0, contentHash: 0, lengthsHash: 0 };
    for await (const batch of view.scan(bucket)) {
      const records = packedOf(batch);
      const before = hash.bytes;
      hash = extended(hash, records);
      onBatch(bucket, records, hash.bytes - before);
      records.recycle?.();
    }
    hashes.set(bucket, hash);
  }
  return hashes;
}

/** Sums one field over all buckets. */
export function totalOf(hashes: ContentHashes, field: "records" | "bytes"): number {
  return [...hashes.values()].reduce((sum, bucket) => sum + bucket[field], 0);
}

/** Describes the first bucket in which a copy differs from its source; undefined if none does. */
export function differenceOf(
  stores: Readonly<Record<"source" | "copy", ContentHashes>>,
): string | undefined {
  for (const bucket of BUCKETS) {
    const source = textOf(stores.source.get(bucket)!);
    const copy = textOf(stores.copy.get(bucket)!);
    if (copy !== source) return `bucket "${bucket}" has ${copy} instead of ${source}`;
  }
  return undefined;
}

function textOf({ records, bytes, contentHash, lengthsHash }: BucketHash): string {
  const hash = [contentHash, lengthsHash].map((part) => part.toString(16).padStart(8, "0"));
  return `${records} records of ${bytes} bytes with hash ${hash.join("")}`;
}

function extended(hash: BucketHash, { count, bytes, bounds }: PackedRecords): BucketHash {
  const lengths = new Uint32Array(2 * count);
  let { contentHash, bytes: totalBytes } = hash;
  let runStart = bounds[0]!;
  for (let i = 0; i < count; i++) {
    const keyStart = bounds[3 * i]!;
    const valueStart = bounds[3 * i + 1]!;
    const end = bounds[3 * i + 2]!;
    lengths[2 * i] = valueStart - keyStart;
    lengths[2 * i + 1] = end - valueStart;
    totalBytes += end - keyStart;
    // Adjacent records are hashed in one call.
    const nextStart = i + 1 < count ? bounds[3 * i + 3]! : -1;
    if (nextStart === end) continue;
    contentHash = crc32c(bytes.subarray(runStart, end), contentHash);
    runStart = nextStart;
  }
  const lengthsHash = crc32c(new Uint8Array(lengths.buffer), hash.lengthsHash);
  return { records: hash.records + count, bytes: totalBytes, contentHash, lengthsHash };
}
