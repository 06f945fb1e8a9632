import { type Clock, goDuration } from "@kvorum/base";
import type { HashCaller } from "@kvorum/mvcc";

/** The pace of a hash is judged after this. */
const TRIAL_MS = 500;

/** A slower beginning says little: the disk or the processor may have been busy. 100 MB a second. */
const BYTES_PER_MS_MIN = 100_000;

/** How many time-outs a hash must promise to take. The asker's may be longer than this member's. */
const TIMEOUTS_MAX = 1.5;

/**
 * Another member, which waits for a hash no longer than a request may take. A store that is plainly too
 * large for that is not read on, so that the other does not wait in vain, as it would at each start.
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
