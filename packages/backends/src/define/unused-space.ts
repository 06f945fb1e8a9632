import type { DeletedRecords } from "../port/fast-paths.ts";
import type { BackendStat } from "../port/port.ts";
import { UNUSED_BYTES_MIN, UNUSED_SHARE_MAX } from "../shared/limits.ts";

/**
 * Decides when to compact a store automatically: when a large fraction is unused and as many bytes
 * were written since the last time. The second condition keeps an unchanged store from being
 * compacted repeatedly. A store may report freed space late, so compaction is also due once half of
 * its data were deleted.
 */
export class UnusedSpace {
  #writtenBytes = 0;
  /** Since the last compaction began. */
  #deletedBytes = 0;
  #leftBytes = 0;
  /** The most that was left after a commit, since the store was opened or last compacted. */
  #leftBytesMax = 0;

  noteDeleted({ bytes, leftBytes }: DeletedRecords): void {
    this.#deletedBytes += bytes;
    this.#leftBytes = leftBytes;
    this.#leftBytesMax = Math.max(this.#leftBytesMax, leftBytes);
  }

  /**
   * Estimates the bytes in use of a store that reports none. Its files once held the most that was
   * seen, so the estimate includes the engine's overhead and errs on the high side.
   */
  bytesInUse(sizeBytes: number): number {
    if (this.#leftBytesMax === 0) return sizeBytes;
    return Math.ceil((sizeBytes * this.#leftBytes) / this.#leftBytesMax);
  }

  filesShrink(): void {
    this.#leftBytesMax = this.#leftBytes;
  }

  compactionBegins(): void {
    this.#deletedBytes = 0;
  }

  /** @param writtenBytes since the previous call */
  isTooMuch({ sizeBytes, sizeInUseBytes }: BackendStat, writtenBytes: number): boolean {
    this.#writtenBytes += writtenBytes;
    const most = Math.max(UNUSED_BYTES_MIN, UNUSED_SHARE_MAX * sizeBytes);
    const isReported = sizeBytes - sizeInUseBytes >= most && this.#writtenBytes >= most;
    const isHalved = sizeBytes >= most && this.#deletedBytes >= Math.max(most, this.#leftBytes);
    if (!isReported && !isHalved) return false;
    this.#writtenBytes = 0;
    return true;
  }
}
