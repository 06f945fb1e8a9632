import { BUCKETS, type Bucket, type PackedRecords, packedOf, type View } from "@kvorum/backends";
import { crc32c } from "@kvorum/base/checksum";

/** Count and hash of one bucket's records. Neither depends on the engine or on its batch sizes. */
export interface BucketDigest {
  readonly records: number;
  /** The total size of the keys and values, uncompressed. */
  readonly bytes: number;
  /** CRC-32C, as for HashKV, of all keys and values in order. */
  readonly contentHash: number;
  /** The same of their lengths, which fix where each key and value ends. */
  readonly lengthsHash: number;
}

export type StoreDigest = ReadonlyMap<Bucket, BucketDigest>;

/** Sees each batch; it must copy what it keeps. `bytes` counts keys and values. */
export type BatchListener = (bucket: Bucket, records: PackedRecords, bytes: number) => void;

/**
 * Reads every record of a view, which also verifies each record's checksum.
 * @throws errors of the view and of `onBatch`
 */
export async function digestOf(view: View, onBatch: BatchListener): Promise<StoreDigest> {
  const digests = new Map<Bucket, BucketDigest>();
  for (const bucket of BUCKETS) {
    let digest: BucketDigest = { records: 0, bytes: 0, contentHash: 0, lengthsHash: 0 };
    for await (const batch of view.scan(bucket)) {
      const records = packedOf(batch);
      const before = digest.bytes;
      digest = extended(digest, records);
      onBatch(bucket, records, digest.bytes - before);
      records.recycle?.();
    }
    digests.set(bucket, digest);
  }
  return digests;
}

/** Sums one field over all buckets. */
export function totalOf(digest: StoreDigest, field: "records" | "bytes"): number {
  return [...digest.values()].reduce((sum, bucket) => sum + bucket[field], 0);
}

/** Describes the first bucket in which a copy differs from its source; undefined if none does. */
export function differenceOf(
  stores: Readonly<Record<"source" | "copy", StoreDigest>>,
): string | undefined {
  for (const bucket of BUCKETS) {
    const source = textOf(stores.source.get(bucket)!);
    const copy = textOf(stores.copy.get(bucket)!);
    if (copy !== source) return `bucket "${bucket}" has ${copy} instead of ${source}`;
  }
  return undefined;
}

function textOf({ records, bytes, contentHash, lengthsHash }: BucketDigest): string {
  const hash = [contentHash, lengthsHash].map((part) => part.toString(16).padStart(8, "0"));
  return `${records} records of ${bytes} bytes with hash ${hash.join("")}`;
}

function extended(digest: BucketDigest, { count, bytes, bounds }: PackedRecords): BucketDigest {
  const lengths = new Uint32Array(2 * count);
  let { contentHash, bytes: totalBytes } = digest;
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
  const lengthsHash = crc32c(new Uint8Array(lengths.buffer), digest.lengthsHash);
  return { records: digest.records + count, bytes: totalBytes, contentHash, lengthsHash };
}
