import type { DeletedRecords } from "../fast-paths.js";
import { UNUSED_BYTES_MIN, UNUSED_SHARE_MAX } from "../limits.js";
import type { BackendStat } from "../port.js";

/**
 * Says when a store should be compacted by itself: a good part of it is not in use, and as much was
 * written since the last time, so that a store which stays as it is isn't compacted again and again.
 * A store may learn late what its deletions free, so it is also due once half of its data were deleted.
 */
export class UnusedSpace {
  #writtenBytes = 0;
  /** Since the last compaction began. */
  #deletedBytes = 0;
  #leftBytes = 0;

  noteDeleted({ bytes, leftBytes }: DeletedRecords): void {
    this.#deletedBytes += bytes;
    this.#leftBytes = leftBytes;
  }

  compactionBegins(): void {
    this.#deletedBytes = 0;
  }

  /** @param writtenBytes since it was last asked */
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
