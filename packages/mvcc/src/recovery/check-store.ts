// Compares a store that does not change, or one view of it, with its digest.
import type { Bucket, FastBatch, FastView, View } from "@kvorum/backends";
import {
  BUCKETS,
  CONSISTENT_INDEX_BYTES,
  readConsistentIndex,
  StoreDigest,
} from "@kvorum/backends/digest";
import { equalBytes, utf8 } from "@kvorum/base";
import { lossError } from "../error.js";
import { requireBytes } from "../record/stored-value.js";

export interface CheckOptions {
  /** Ends the check after its current batch; it then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Awaited between reads, with the bytes of keys and values that were read since the last call. */
  readonly pace?: ((readBytes: number) => Promise<void> | void) | undefined;
  /** Told the bytes of keys and values that were read so far. */
  readonly onProgress?: ((doneBytes: number) => void) | undefined;
}

/** All buckets but that of the revisions. */
export const SMALL_BUCKETS: readonly Bucket[] = BUCKETS.filter((bucket) => bucket !== "key");

/**
 * Reads every record of a view, which verifies its checksum, and compares each bucket with the
 * digest if the store has one. The view stays open. An engine can't reuse the space that a view
 * pins, so a running store is checked with `scrubStore`.
 * @param view the engine's own, since a `verifiedView` hides the digest
 * @throws MvccError "LOST"; BackendError of the scan
 */
export async function checkStore(view: View, options: CheckOptions = {}): Promise<void> {
  const stored = StoreDigest.decode(await consistentIndexOf(view));
  requireDigest({ stored, found: await digestOfBuckets(view, BUCKETS, options) }, BUCKETS);
}

/**
 * The value of `consistent_index`; undefined in a store that has applied no entry.
 * @throws MvccError "LOST" if the record is lost: the WAL would be applied a second time
 */
export async function consistentIndexOf(view: View): Promise<Uint8Array | undefined> {
  const value = await readConsistentIndex(view);
  if (value !== undefined)
    return requireBytes(value, CONSISTENT_INDEX_BYTES, "meta/consistent_index");
  for (const bucket of APPLIED_BUCKETS) {
    for await (const { keys } of view.scan(bucket)) {
      if (bucket === "meta" && !keys.some((key) => equalBytes(key, TERM_KEY))) continue;
      const what = `the engine has lost consistent_index of bucket "meta"`;
      throw lossError(`${what}, since bucket "${bucket}" shows that it has applied entries`);
    }
  }
  return undefined;
}

/** The digest of what these buckets hold. */
export async function digestOfBuckets(
  view: FastView,
  buckets: readonly Bucket[],
  { signal, pace, onProgress }: CheckOptions,
): Promise<StoreDigest> {
  const found = new StoreDigest();
  let doneBytes = 0;
  for (const bucket of buckets) {
    for await (const batch of view.scan(bucket)) {
      signal?.throwIfAborted();
      found.addBatch(bucket, batch);
      const bytes = bytesOf(batch);
      batch.packed?.recycle?.();
      doneBytes += bytes;
      onProgress?.(doneBytes);
      await pace?.(bytes);
    }
  }
  return found;
}

/** A store without a digest passes. @throws MvccError "LOST" for the first bucket that differs */
export function requireDigest(
  { stored, found }: { readonly stored: StoreDigest | undefined; readonly found: StoreDigest },
  buckets: readonly Bucket[],
): void {
  for (const bucket of buckets) {
    const difference = stored?.differenceOf(found, bucket);
    if (difference !== undefined) throw lossError(difference);
  }
}

/** Only applied entries write to these, or of "meta" its term. etcd fills the others at its start. */
const APPLIED_BUCKETS: readonly Bucket[] = [
  "meta",
  "key",
  "lease",
  "authUsers",
  "authRoles",
  "alarm",
  "members_removed",
];
const TERM_KEY = utf8("term");

function bytesOf(batch: FastBatch): number {
  const { packed } = batch;
  if (packed === undefined) {
    return batch.keys.reduce((sum, key, i) => sum + key.length + batch.values[i]!.length, 0);
  }
  let bytes = 0;
  for (let at = 0; at < 3 * packed.count; at += 3)
    bytes += packed.bounds[at + 2]! - packed.bounds[at]!;
  return bytes;
}
