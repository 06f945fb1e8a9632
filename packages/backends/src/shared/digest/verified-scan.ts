import type { FastBatch } from "../../port/fast-paths.ts";
import type { Bucket, ScanBatch, View } from "../../port/port.ts";
import { PackedBatch, packedOf } from "../scan/packed-batch.ts";
import { CONSISTENT_INDEX_BYTES, isConsistentIndex, StoreDigest } from "./store-digest.ts";

type Source = Pick<View, "scan">;

/**
 * The scans of a view for an export or a hash. A scan of a whole bucket compares it with the view's
 * digest, if it has one, and fails instead of ending. The digest itself is left out.
 * @param errorOf makes the error from the description of a difference
 */
export function verifiedScan(source: Source, errorOf: (difference: string) => Error): View["scan"] {
  const scan = scanWithoutDigest(source);
  let stored: Promise<Uint8Array | undefined> | undefined;
  async function* scanWhole(bucket: Bucket): AsyncGenerator<FastBatch, void> {
    stored ??= readConsistentIndex(source);
    const expected = StoreDigest.decode(await stored);
    if (expected === undefined) yield* scan(bucket);
    else
      yield* comparedBatches(bucket, scan(bucket), { expected, found: new StoreDigest(), errorOf });
  }
  return (bucket, range) =>
    (range?.start ?? range?.end) === undefined ? scanWhole(bucket) : scan(bucket, range);
}

export interface Comparison {
  /** Undefined for a store without a digest, which passes. */
  readonly expected: StoreDigest | undefined;
  /** Gets the bucket's records; it must have none of them yet. */
  readonly found: StoreDigest;
  /** Makes the error from the description of a difference. */
  readonly errorOf: (difference: string) => Error;
}

/** Passes on all batches of a bucket, and fails instead of ending if they don't fit the digest. */
export async function* comparedBatches(
  bucket: Bucket,
  batches: AsyncIterable<FastBatch>,
  { expected, found, errorOf }: Comparison,
): AsyncGenerator<FastBatch, void> {
  for await (const batch of batches) {
    found.addBatch(bucket, batch);
    yield batch;
  }
  const difference = expected?.differenceOf(found, bucket);
  if (difference !== undefined) throw errorOf(difference);
}

/** The scans of a view, with `consistent_index` as etcd writes it. Nothing is compared. */
export function scanWithoutDigest(source: Source): View["scan"] {
  async function* stripped(meta: AsyncIterable<ScanBatch>): AsyncGenerator<ScanBatch, void> {
    for await (const batch of meta) {
      const { keys, values } = new PackedBatch(packedOf(batch));
      const strip = (value: Uint8Array, i: number): Uint8Array =>
        isConsistentIndex("meta", keys[i]!) ? value.subarray(0, CONSISTENT_INDEX_BYTES) : value;
      yield { keys, values: values.map(strip) };
    }
  }
  return (bucket, range) =>
    bucket === "meta" ? stripped(source.scan(bucket, range)) : source.scan(bucket, range);
}

/** The value of `consistent_index` in a view, with the digest; undefined if there is none. */
export async function readConsistentIndex(source: Source): Promise<Uint8Array | undefined> {
  let value: Uint8Array | undefined;
  for await (const batch of source.scan("meta")) {
    const { keys, values } = new PackedBatch(packedOf(batch));
    value ??= values[keys.findIndex((key) => isConsistentIndex("meta", key))];
  }
  return value;
}
