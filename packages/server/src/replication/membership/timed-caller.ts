import { type Clock, goDuration } from "@kvorum/base";
import type { HashCaller } from "@kvorum/mvcc";

/** The pace of a hash is judged after this. */
const TRIAL_MS = 500;

/** Assume at least 100 MB/s: a slower start may only mean that the disk or CPU was busy. */
const BYTES_PER_MS_MIN = 100_000;

/**
 * Give up if a hash is projected to take more time-outs than this. The requester's time-out may be
 * longer than this member's.
 */
const TIMEOUTS_MAX = 1.5;

/**
 * Wraps another member's hash request, which waits no longer than `timeoutMs`. Hashing is
 * aborted when the store is clearly too large to finish in time. Otherwise that member would wait
 * in vain at every start.
 */
export function timedCaller(caller: HashCaller, clock: Clock, timeoutMs: number): HashCaller {
  const startMs = clock.nowMs();
  return {
    get cancelled() {
      return caller.cancelled;
    },
    onProgress(readBytes, totalBytes) {
      const tookMs = clock.nowMs() - startMs;
      if (tookMs < TRIAL_MS) return;
      const bytesPerMs = Math.max(readBytes / tookMs, BYTES_PER_MS_MIN);
      if (totalBytes / bytesPerMs <= TIMEOUTS_MAX * timeoutMs) return;
      throw new Error(
        `${totalBytes} bytes can't be hashed within ${goDuration(timeoutMs)}; ` +
          "--feature-gates CompactHashCheck=true compares stores of any size",
      );
    },
  };
}
