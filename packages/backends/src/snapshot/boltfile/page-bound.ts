import type { Bucket } from "../../port/port.ts";
import { ELEMENT_BYTES, PAGE_HEADER_BYTES } from "./format.ts";
import { BOUND_WORTH_BYTES, LEAF_EMPTY_SHARE_MAX } from "./limits.ts";

/** Some records of a bucket; only the sums of all count. */
export interface RecordSizeClass {
  /** Most bytes of a key and its value together. */
  readonly atMostBytes: number;
  readonly count: number;
  /** The total size of the keys and values. */
  readonly bytes: number;
}

/** The most that a bucket can hold. */
export interface BoundedBucket {
  readonly bucket: Bucket;
  readonly keyBytesMax: number;
  readonly classes: readonly RecordSizeClass[];
  /** Told when it turns out to hold more: a bound of this source is not to be trusted again. */
  readonly onExceeded?: () => void;
}

/** `treePagesMax`, unless the bucket is too small to need it, or has no bound. */
export function worthwhileBound(bounded: BoundedBucket, pageSize: number): number | undefined {
  const { bytes } = totalOf(bounded.classes);
  if (bytes < BOUND_WORTH_BYTES) return undefined;
  const pages = treePagesMax(bounded, pageSize);
  return Number.isFinite(pages) ? pages : undefined;
}

/**
 * An upper bound on the pages that `TreePacker` makes of a bucket, in any record order. Each leaf
 * but the last is nearly full, and has one header. Each branch has as many children as fit, except
 * the last two of its level.
 */
export function treePagesMax({ classes, keyBytesMax }: BoundedBucket, pageSize: number): number {
  const capacity = pageSize - PAGE_HEADER_BYTES;
  const { bytes, count } = totalOf(classes);
  let pages = Math.ceil(bytes / (capacity - pageSize * LEAF_EMPTY_SHARE_MAX)) + 1;
  const leaves = Math.min(pages, count);
  const childrenMin = Math.floor(capacity / (ELEMENT_BYTES + keyBytesMax));
  // With fewer the count of a level need not shrink.
  if (childrenMin < 4) return Number.POSITIVE_INFINITY;
  for (let children = leaves; children > 1;) {
    children = children === 2 ? 1 : Math.floor(children / childrenMin) + 2;
    pages += children;
  }
  return pages;
}

/** With the elements of the records. */
function totalOf(classes: readonly RecordSizeClass[]): { count: number; bytes: number } {
  let count = 0;
  let bytes = 0;
  for (const one of classes) {
    count += one.count;
    bytes += one.bytes + one.count * ELEMENT_BYTES;
  }
  return { count, bytes };
}
