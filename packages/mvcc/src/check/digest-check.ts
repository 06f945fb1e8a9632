// The first of the store's two checks: a frozen view against the digest that the view itself holds.
// It needs whole buckets of one view. `size-check.ts` is the check for a store that is in use.
import type { Bucket, FastView, View } from "@kvorum/backends";
import {
  BUCKETS,
  CONSISTENT_INDEX_BYTES,
  comparedBatches,
  readConsistentIndex,
  StoreDigest,
  verifiedScan,
} from "@kvorum/backends/digest";
import { equalBytes, type OnProgress, utf8 } from "@kvorum/base";
import { withScan } from "../buffer/timed-view.ts";
import { lossError } from "../error.ts";
import { requireBytes } from "../record/stored-value.ts";

export interface CheckOptions {
  /** Default: all. */
  readonly buckets?: readonly Bucket[];
  /** Ends the check after its current batch; it then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Counts the records of bucket "key". */
  readonly onProgress?: OnProgress;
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
  await compareBuckets(view, StoreDigest.decode(await consistentIndexOf(view)), options);
}

/**
 * Like `checkStore`, with a digest that the caller already has.
 * @returns the digest of what the buckets hold
 */
export async function compareBuckets(
  view: View,
  expected: StoreDigest | undefined,
  { buckets = BUCKETS, signal, onProgress }: CheckOptions,
): Promise<StoreDigest> {
  const comparison = { expected, found: new StoreDigest(), errorOf: lossError };
  for (const bucket of buckets) {
    for await (const batch of comparedBatches(bucket, view.scan(bucket), comparison)) {
      signal?.throwIfAborted();
      batch.packed?.recycle?.();
      onProgress?.(comparison.found.count("key"), expected?.count("key") ?? 0);
    }
  }
  return comparison.found;
}

/**
 * A view for an export or a hash: it leaves the store's digest out, and compares each bucket that
 * is scanned whole with it. So a damaged store is not passed on to get a fresh digest elsewhere.
 * A scan thread does the same on its own for `pages` and `blocks`. Files include the digest.
 * @throws (while iterating) MvccError "LOST"; BackendError "CORRUPT" from a scan thread
 */
export function verifiedView(view: FastView): FastView {
  return withScan(view, verifiedScan(view, lossError));
}

/**
 * The value of `consistent_index`; undefined in a store that has applied no entry.
 * @throws MvccError "LOST" if the record is lost: the WAL would be applied a second time
 */
async function consistentIndexOf(view: View): Promise<Uint8Array | undefined> {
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
