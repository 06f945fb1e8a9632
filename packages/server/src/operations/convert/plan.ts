// The first step of a conversion: read the source, and refuse a copy that can't succeed.
import type { FastView } from "@kvorum/backends";
import { type ContentHashes, totalOf } from "./content-hashes.ts";
import { type Conversion, hashAndClose } from "./conversion.ts";
import {
  type DiskSpace,
  isShort,
  refuseShortStart,
  type SpaceDemand,
  spaceByDisk,
  tooLittleDisk,
} from "./disk-space.ts";
import { refuseAboveQuota } from "./estimate.ts";
import { DISK_EXTRA_BYTES, DISK_FACTOR, ESTIMATE_MARGIN } from "./limits.ts";
import { RecordSample } from "./sample.ts";

/** Its `DiskSpace` is that of the new store's disk. */
export interface ConversionPlan extends DiskSpace {
  readonly records: number;
  /** The old store's size. */
  readonly beforeBytes: number;
  /** The new store's size. */
  readonly estimatedBytes: number;
  /** Other disks that the member uses, such as that of --wal-dir. */
  readonly otherDisks: readonly DiskSpace[];
}

export interface ConversionReport extends ConversionPlan {
  /** The new store's real size; undefined after a dry run. */
  readonly afterBytes: number | undefined;
}

export interface PlannedCopy {
  readonly plan: ConversionPlan;
  /** The source's hashes. */
  readonly hashes: ContentHashes;
  readonly demands: PlanOptions["demands"];
}

export interface PlanOptions {
  /** A view of the source; it is closed here. */
  readonly view: FastView;
  /** A guess at the bytes of its keys and values, for the progress. */
  readonly expectedBytes: number;
  /** The size of the index checkpoint that the new store will get; 0 for none or unknown. */
  readonly checkpointBytes: number;
  /** The size of a new store that holds just the sample. */
  readonly measure: (sample: RecordSample) => Promise<number>;
  /** Where the new store is built. */
  readonly directory: string;
  /** All that takes or frees space until the member serves, except the new store. */
  readonly demands: readonly SpaceDemand[];
}

/** @throws StorageError "INVALID" above the quota, "NO_SPACE"; errors of the view */
export async function planCopy(
  conversion: Conversion,
  { view, expectedBytes, checkpointBytes, measure, directory, demands }: PlanOptions,
): Promise<PlannedCopy> {
  const { options, source, progress } = conversion;
  const { fs, quotaBytes } = options;
  const sample = new RecordSample();
  progress.begin("reading", expectedBytes);
  const hashes = await hashAndClose(conversion, view, (bucket, records) =>
    sample.add(bucket, records),
  );
  const recordBytes = totalOf(hashes, "bytes");
  const disksFor = (storeBytes: number): Promise<DiskSpace[]> => {
    const bytes = Math.ceil(DISK_FACTOR * (storeBytes + checkpointBytes)) + DISK_EXTRA_BYTES;
    return spaceByDisk(fs, [{ directory, convertingBytes: bytes, startBytes: bytes }, ...demands]);
  };
  const sampleBytes = await measure(sample).catch(async (error: unknown) => {
    throw explainFullDisk(error, (await disksFor(recordBytes))[0]!);
  });
  const isWhole = sample.bytes === recordBytes;
  const estimatedBytes = isWhole
    ? sampleBytes
    : Math.ceil((sampleBytes * recordBytes) / sample.bytes);
  const [storeDisk, ...otherDisks] = await disksFor(estimatedBytes);
  const plan: ConversionPlan = {
    records: totalOf(hashes, "records"),
    beforeBytes: source.stat().sizeBytes,
    estimatedBytes,
    ...storeDisk!,
    otherDisks: otherDisks.filter(({ neededBytes }) => neededBytes > 0),
  };
  const margin = isWhole ? 1 : ESTIMATE_MARGIN;
  refuseAboveQuota({ ...plan, afterBytes: estimatedBytes, margin, quotaBytes });
  if (isShort(plan)) throw tooLittleDisk(plan);
  refuseShortStart(plan.otherDisks);
  return { plan, hashes, demands };
}

/**
 * Call it between the copy and the switch. The store may have outgrown its estimate, and other
 * programs may have taken space meanwhile.
 * @throws StorageError "NO_SPACE"
 */
export async function recheckSpace({ options }: Conversion, planned: PlannedCopy): Promise<void> {
  refuseShortStart(await spaceByDisk(options.fs, planned.demands));
}

/** Adds the space needed to the error of a full disk; returns other errors unchanged. */
export function explainFullDisk(error: unknown, disk: DiskSpace): unknown {
  const { code = "" } = error as { readonly code?: string };
  return ["NO_SPACE", "ENOSPC", "EDQUOT"].includes(code) ? tooLittleDisk(disk, error) : error;
}
