import { join } from "node:path";
import { type Clock, type FileSystem, messageOf, rethrowInvariant } from "@kvorum/base";
import { SEGMENT_BYTES } from "../../data-dir/limits.ts";
import type { WalBound } from "../../replication/consensus/log/log-compactor.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { diskLimits } from "./limits.ts";

export interface DiskGaugeOptions {
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Infinity without a quota. */
  readonly quotaBytes: number;
  readonly walDirectory: string;
  /** As the engine's capability. */
  readonly preallocatedBytes: number;
  /** Undefined if the engine keeps nothing on the disk. */
  readonly store: () => StoreOnDisk | undefined;
  /** What the WAL has written since the start. */
  readonly writtenBytes: () => number;
  /** What the member has accepted, and the WAL or the engine has yet to write. */
  readonly unwrittenBytes: () => number;
  readonly onMeasured: (bound: WalBound) => void;
}

export interface StoreOnDisk {
  readonly directory: string;
  readonly sizeBytes: number;
  /** The part that a defragmentation would copy. */
  readonly usedBytes: number;
  /** What a deletion of all keys would add. */
  readonly deletionBytes: number;
  readonly isDefragmenting: boolean;
}

/**
 * Measures the free disk space, and divides it between the WAL, the store and a reserve. The WAL and
 * the store each count only their own files and what is free, so they may share a disk or not.
 * Nothing is limited while the free space is unknown.
 */
export class DiskGauge {
  /** How large the store may be, so that a copy of it still fits. */
  storeBytesMax = Infinity;
  /** How many bytes of unapplied entries a follower may take. */
  unappliedBytesMax = Infinity;
  readonly #options: DiskGaugeOptions;
  /** The free space beyond the reserve, at the last measurement. */
  #spareBytes = Infinity;
  #measured = { atMs: -Infinity, writtenBytes: 0 };
  #segmentBytes = SEGMENT_BYTES;
  #isMeasuring = false;

  constructor(options: DiskGaugeOptions) {
    this.#options = options;
  }

  /** Whether the disk could fill within a few seconds. */
  get isLow(): boolean {
    return this.#spareBytes < diskLimits.lowBytes;
  }

  /** How many more bytes may be written before only the reserve is left; below 0 after that. */
  spareBytes(): number {
    const { writtenBytes, unwrittenBytes } = this.#options;
    const sinceBytes = writtenBytes() - this.#measured.writtenBytes + unwrittenBytes();
    return this.#spareBytes / diskLimits.writeFactor - sinceBytes;
  }

  /** Measures if the figures are old. @throws InvariantError; after other failures they stay */
  async look(): Promise<void> {
    const { clock, logger, writtenBytes } = this.#options;
    const isOld =
      clock.nowMs() - this.#measured.atMs >= diskLimits.measureEveryMs ||
      writtenBytes() - this.#measured.writtenBytes >= this.#segmentBytes / 2;
    if (!isOld || this.#isMeasuring) return;
    this.#isMeasuring = true;
    this.#measured.atMs = clock.nowMs();
    try {
      await this.#measure();
    } catch (error) {
      rethrowInvariant(error);
      // A snapshot may just have replaced the store. If the disk fails, the next write reports it.
      logger.debug("failed to measure the free disk space", { error: messageOf(error) });
    } finally {
      this.#isMeasuring = false;
    }
  }

  async #measure(): Promise<void> {
    const { fs, walDirectory, quotaBytes, preallocatedBytes, onMeasured } = this.#options;
    const writtenBytes = this.#options.writtenBytes();
    const store = this.#options.store();
    const sizes = await segmentSizes(fs, walDirectory);
    const walFreeBytes = (await fs.freeBytes?.(walDirectory)) ?? Infinity;
    const storeFreeBytes = (store && (await fs.freeBytes?.(store.directory))) ?? Infinity;
    const freeBytes = storeFreeBytes - preallocatedBytes;
    const bound = walBound(sizes, { freeBytes: walFreeBytes, quotaBytes });
    this.#measured.writtenBytes = writtenBytes;
    this.#segmentBytes = bound.segmentBytes;
    this.unappliedBytesMax = diskLimits.unappliedShare * walFreeBytes;
    // A start copies the last segment.
    const fixedBytes = diskLimits.reserveBytesMin + bound.segmentBytes;
    this.#spareBytes = Math.min(walFreeBytes, freeBytes - (store ? reserveOf(store) : 0));
    this.#spareBytes -= fixedBytes;
    if (store?.isDefragmenting === false) {
      const keptBytes = fixedBytes + reserveOf({ ...store, sizeBytes: 0, usedBytes: 0 });
      const totalBytes = Math.max(freeBytes + store.sizeBytes - keptBytes, fixedBytes);
      this.storeBytesMax = Math.max(totalBytes / 3, (totalBytes - diskLimits.copyMarginBytes) / 2);
    }
    onMeasured(bound);
  }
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

/** The disk space of each segment, newest first. */
async function segmentSizes(fs: FileSystem, directory: string): Promise<number[]> {
  const sizes: number[] = [];
  for (const name of (await fs.list(directory)).filter((name) => name.endsWith(".wal"))) {
    const stat = await fs.stat(join(directory, name));
    sizes.unshift(stat?.freeableBytes ?? stat?.sizeBytes ?? 0);
  }
  return sizes;
}

/** A WAL that has reached its bound keeps the newest segments that fit into half of it. */
function walBound(
  sizes: readonly number[],
  { freeBytes, quotaBytes }: { readonly freeBytes: number; readonly quotaBytes: number },
): WalBound {
  const { walDiskShare, walBytesMin, walSegments, segmentBytesMin } = diskLimits;
  const usedBytes = sizes.reduce((sum, bytes) => sum + bytes, 0);
  const ofDiskBytes = walDiskShare * (freeBytes + usedBytes);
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
