import { join } from "node:path";
import { type Clock, type FileSystem, messageOf, rethrowInvariant } from "@kvorum/base";
import { SEGMENT_BYTES } from "../../data-dir/limits.ts";
import type { WalBound } from "../../replication/consensus/log/log-compactor.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { diskLimits } from "./limits.ts";
import { divideDisk, type StoreOnDisk } from "./policy.ts";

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
  readonly store: () => (StoreOnDisk & { readonly directory: string }) | undefined;
  /** What the WAL has written since the start. */
  readonly writtenBytes: () => number;
  /** What the member has accepted, and the WAL or the engine has yet to write. */
  readonly unwrittenBytes: () => number;
  readonly onMeasured: (bound: WalBound) => void;
}

/** Measures the free disk space for `divideDisk`. Nothing is limited while it is unknown. */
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
  async refresh(): Promise<void> {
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
    const budget = divideDisk({
      quotaBytes,
      segmentSizes: sizes,
      walFreeBytes,
      storeFreeBytes: storeFreeBytes - preallocatedBytes,
      store,
    });
    this.#measured.writtenBytes = writtenBytes;
    this.#segmentBytes = budget.wal.segmentBytes;
    this.unappliedBytesMax = budget.unappliedBytesMax;
    this.#spareBytes = budget.spareBytes;
    this.storeBytesMax = budget.storeBytesMax ?? this.storeBytesMax;
    onMeasured(budget.wal);
  }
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
