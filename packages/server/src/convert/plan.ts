// The first step of a conversion: read the source, and refuse a copy that can't succeed.
import type { FastView } from "@kvorum/backends";
import { type Conversion, digestAndClose } from "./conversion.js";
import { type StoreDigest, totalOf } from "./digest.js";
import { refuseAboveQuota, tooLittleDisk } from "./estimate.js";
import { DISK_EXTRA_BYTES, DISK_FACTOR, ESTIMATE_MARGIN } from "./limits.js";
import { RecordSample } from "./sample.js";

export interface ConversionPlan {
  readonly records: number;
  /** The old store's size. */
  readonly beforeBytes: number;
  /** The new store's size. */
  readonly estimatedBytes: number;
  /** Free space that the conversion needs. */
  readonly neededBytes: number;
  /** Undefined if the file system does not tell. */
  readonly freeBytes: number | undefined;
}

export interface ConversionReport extends ConversionPlan {
  /** The new store's real size; undefined after a dry run. */
  readonly afterBytes: number | undefined;
}

export interface PlannedCopy {
  readonly plan: ConversionPlan;
  /** Of the source. */
  readonly digest: StoreDigest;
}

export interface PlanOptions {
  /** Of the source; it is closed here. */
  readonly view: FastView;
  /** A guess at the bytes of its keys and values, for the progress. */
  readonly expectedBytes: number;
  /** The size of the index checkpoint that the new store will get; 0 for none or unknown. */
  readonly checkpointBytes: number;
  /** The size of a new store that holds just the sample. */
  readonly measure: (sample: RecordSample) => Promise<number>;
}

/** @throws StorageError "INVALID" above the quota, "NO_SPACE"; errors of the view */
export async function planCopy(
  conversion: Conversion,
  { view, expectedBytes, checkpointBytes, measure }: PlanOptions,
): Promise<PlannedCopy> {
  const { options, source, memberDirectory, progress } = conversion;
  const { fs, quotaBytes } = options;
  const sample = new RecordSample();
  progress.begin("reading", expectedBytes);
  const digest = await digestAndClose(conversion, view, (bucket, records) =>
    sample.add(bucket, records),
  );
  const recordBytes = totalOf(digest, "bytes");
  const freeBytes = await fs.freeBytes?.(memberDirectory);
  const neededFor = (storeBytes: number): number =>
    Math.ceil(DISK_FACTOR * (storeBytes + checkpointBytes)) + DISK_EXTRA_BYTES;
  const sampleBytes = await measure(sample).catch((error: unknown) => {
    throw explainFullDisk(error, conversion, { neededBytes: neededFor(recordBytes), freeBytes });
  });
  const isWhole = sample.bytes === recordBytes;
  const estimatedBytes = isWhole
    ? sampleBytes
    : Math.ceil((sampleBytes * recordBytes) / sample.bytes);
  const plan: ConversionPlan = {
    records: totalOf(digest, "records"),
    beforeBytes: source.stat().sizeBytes,
    estimatedBytes,
    neededBytes: neededFor(estimatedBytes),
    freeBytes,
  };
  const margin = isWhole ? 1 : ESTIMATE_MARGIN;
  refuseAboveQuota({ ...plan, afterBytes: estimatedBytes, margin, quotaBytes });
  if (freeBytes !== undefined && freeBytes < plan.neededBytes) {
    throw tooLittleDisk(memberDirectory, plan);
  }
  return { plan, digest };
}

/** Adds the space needed to the error of a full disk; returns other errors unchanged. */
export function explainFullDisk(
  error: unknown,
  { memberDirectory }: Conversion,
  space: Pick<ConversionPlan, "neededBytes" | "freeBytes">,
): unknown {
  const { code = "" } = error as { readonly code?: string };
  const isFull = ["NO_SPACE", "ENOSPC", "EDQUOT"].includes(code);
  return isFull ? tooLittleDisk(memberDirectory, space, error) : error;
}
