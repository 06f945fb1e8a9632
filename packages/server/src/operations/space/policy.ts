// The capacity policy: pure functions from a member's measurements to what it does about them.
// testdata/verdicts.txt shows their results.
import { SEGMENT_BYTES } from "../../data-dir/limits.ts";
import type { WalBound } from "../../replication/consensus/log/log-compactor.ts";
import { diskLimits, spaceLimits } from "./limits.ts";
import type { SpaceReading } from "./space-gauge.ts";

export interface Measurements extends QuotaState, DiskState {
  readonly store: Omit<SpaceReading, "capacityBytes" | "compactedBytes" | "deletionBytes">;
  /** See `DiskBudget`. */
  readonly storeBytesMax: number;
  /** "paused" follows an automatic one that failed or did not help. */
  readonly defragmentation: "none" | "automatic" | "requested" | "paused";
  readonly isCompacting: boolean;
  readonly compactsForSpace: boolean;
  /** False while the member starts. */
  readonly isReady: boolean;
}

export interface QuotaState {
  /** Infinity without a quota. */
  readonly quotaBytes: number;
  /** The cost of the last write that was refused. */
  readonly refusedBytes: number;
  /** Whether this member's automatic NOSPACE is raised. */
  readonly hasOwnAlarm: boolean;
}

export interface DiskState {
  /** Whether the disk could fill within a few seconds. */
  readonly isDiskLow: boolean;
  /** How many more bytes may be written before only the reserve is left. */
  readonly spareDiskBytes: number;
  /** Whether the cluster would go on if this member's disk filled up, and it exited. */
  readonly othersHaveQuorum: boolean;
}

export type Action = "defragment" | "askPeers" | "measureKeys" | "measureTombstones" | "endAlarm";

/** What a member does now to stay within its quota and its disk. */
export function actionsFor(measured: Measurements): Record<Action, boolean> {
  const { store, isReady, isDiskLow, hasOwnAlarm } = measured;
  // Between the disk's capacity and its reserve a store may stay for good, and reuse its pages.
  const isWorthwhile =
    store.quotaBytes < measured.storeBytesMax ||
    store.unusedBytes >= diskLimits.unusedShareMin * store.sizeBytes ||
    hasOwnAlarm;
  const hasSpace =
    store.sizeBytes - store.tombstoneBytes <= spaceLimits.fullShare * leftQuotaBytes(measured) &&
    hasDiskFor(measured.refusedBytes + diskLimits.endMarginBytes, measured);
  return {
    defragment: measured.defragmentation === "none" && isWorthwhile && needsDefragmentation(store),
    askPeers: measured.compactsForSpace || isDiskLow,
    measureKeys: isReady && isDiskLow,
    measureTombstones: isReady && store.sizeBytes > spaceLimits.fullShare * store.quotaBytes,
    endAlarm: isReady && hasOwnAlarm && hasSpace,
  };
}

/** Whether unused space is being reclaimed, or is about to be. Meanwhile it raises no alarm. */
export function isMakingSpace(
  measured: Pick<Measurements, "store" | "defragmentation" | "isCompacting">,
): boolean {
  const { store, defragmentation } = measured;
  const isDue = defragmentation !== "paused" && needsDefragmentation(store);
  return measured.isCompacting || (!store.isClean && (defragmentation === "automatic" || isDue));
}

/** Whether the store nears its capacity, and a defragmentation would double its free space. */
export function needsDefragmentation(store: Measurements["store"]): boolean {
  const { sizeBytes, unusedBytes, quotaBytes } = store;
  const freeBytes = spaceLimits.fullShare * quotaBytes - sizeBytes;
  const worthBytes = Math.max(freeBytes, spaceLimits.gainShareMin * quotaBytes);
  return sizeBytes > spaceLimits.nearShare * quotaBytes && unusedBytes >= worthBytes;
}

/** A member lets its own disk fill rather than stop the writes of a cluster that can do without it. */
export function hasDiskFor(costBytes: number, disk: DiskState): boolean {
  return !disk.isDiskLow || costBytes < disk.spareDiskBytes || disk.othersHaveQuorum;
}

/** The cause of the alarm is gone only when the write that it refused would fit. */
export function leftQuotaBytes({ quotaBytes, refusedBytes, hasOwnAlarm }: QuotaState): number {
  const leftBytes = quotaBytes - (hasOwnAlarm ? refusedBytes : 0);
  return Math.max(leftBytes, quotaBytes * spaceLimits.leftShareMin);
}

/** Free space that is unknown is infinity. */
export interface DiskMeasurements {
  readonly quotaBytes: number;
  /** The disk space of each WAL segment, newest first. */
  readonly segmentSizes: readonly number[];
  readonly walFreeBytes: number;
  readonly storeFreeBytes: number;
  /** Undefined if the engine keeps nothing on the disk. */
  readonly store: StoreOnDisk | undefined;
}

export interface StoreOnDisk {
  readonly sizeBytes: number;
  /** The part that a defragmentation would copy. */
  readonly usedBytes: number;
  /** What a deletion of all keys would add. */
  readonly deletionBytes: number;
  readonly isDefragmenting: boolean;
}

export interface DiskBudget {
  readonly wal: WalBound;
  /** How many bytes of unapplied entries a follower may take. */
  readonly unappliedBytesMax: number;
  /** The free space beyond the reserve. */
  readonly spareBytes: number;
  /** How large the store may be, so that a copy of it still fits; undefined leaves it as it was. */
  readonly storeBytesMax: number | undefined;
}

/**
 * Divides the disk between the WAL, the store and a reserve. The WAL and the store each count only
 * their own files and what is free, so they may share a disk or not.
 */
export function divideDisk(measured: DiskMeasurements): DiskBudget {
  const { walFreeBytes, storeFreeBytes, store } = measured;
  const wal = walBound(measured);
  // A start copies the last segment.
  const fixedBytes = diskLimits.reserveBytesMin + wal.segmentBytes;
  const freeBytes = Math.min(walFreeBytes, storeFreeBytes - (store ? reserveOf(store) : 0));
  let storeBytesMax: number | undefined;
  if (store?.isDefragmenting === false) {
    const keptBytes = fixedBytes + reserveOf({ ...store, sizeBytes: 0, usedBytes: 0 });
    const totalBytes = Math.max(storeFreeBytes + store.sizeBytes - keptBytes, fixedBytes);
    storeBytesMax = Math.max(totalBytes / 3, (totalBytes - diskLimits.copyMarginBytes) / 2);
  }
  const unappliedBytesMax = diskLimits.unappliedShare * walFreeBytes;
  return { wal, unappliedBytesMax, spareBytes: freeBytes - fixedBytes, storeBytesMax };
}

/**
 * The free space that deletions, a compaction and a defragmentation need. A large store can't count
 * on space for a copy, but it reuses its free pages, so it needs less the more it has of them.
 */
function reserveOf({ sizeBytes, usedBytes, deletionBytes, isDefragmenting }: StoreOnDisk): number {
  const { reserveFactor, reserveBytesMax } = diskLimits;
  const unusedShare = (sizeBytes - usedBytes) / Math.max(1, sizeBytes);
  const bytesMax = reserveBytesMax * Math.max(1 / 4, 1 - 3 * unusedShare);
  const copyBytes = Math.min(reserveFactor * (usedBytes + deletionBytes), bytesMax);
  // A running defragmentation has already taken its part.
  return deletionBytes + copyBytes / (isDefragmenting ? 2 : 1);
}

/** A WAL that has reached its bound keeps the newest segments that fit into half of it. */
function walBound({ segmentSizes: sizes, walFreeBytes, quotaBytes }: DiskMeasurements): WalBound {
  const { walDiskShare, walBytesMin, walSegments, segmentBytesMin } = diskLimits;
  const usedBytes = sizes.reduce((sum, bytes) => sum + bytes, 0);
  const ofDiskBytes = walDiskShare * (walFreeBytes + usedBytes);
  const bytesMax = Math.min(ofDiskBytes, Math.max(quotaBytes, walBytesMin));
  const segmentBytes = Math.min(SEGMENT_BYTES, Math.max(segmentBytesMin, bytesMax / walSegments));
  if (usedBytes + segmentBytes <= bytesMax) return { segmentBytes, keptSegments: undefined };
  let keptSegments = 1;
  let keptBytes = segmentBytes;
  for (const bytes of sizes.slice(1)) {
    keptBytes += bytes;
    if (keptBytes <= bytesMax / 2) keptSegments++;
  }
  return { segmentBytes, keptSegments };
}
