import { type Clock, messageOf } from "@kvorum/base";
import { loadNativeLibrary } from "@kvorum/base/node";

const CHECK_INTERVAL_MS = 10_000;
/**
 * A process that is busy for less than this share of the time is at rest; its ticks take a third of
 * that share.
 */
const REST_SHARE = 0.02;
/**
 * It is also at rest below this share, if it served little but health checks since the last check.
 * Source: keeping in touch over TLS took each of three members 2 to 3 % of a core.
 */
const UNASKED_SHARE = 0.1;
const UNASKED_REQUESTS_MAX = 100;

/**
 * Release at these consecutive checks at rest: the first, and one after an engine's threads have
 * ended.
 */
const RELEASING_CHECKS = [1, 3];

/**
 * The load is light below this share and this many requests between two checks: refilling the
 * caches then costs little. Source: the control plane of 200 idle nodes takes up to 8 %, and 200
 * requests.
 */
const LIGHT_SHARE = 0.15;
const LIGHT_REQUESTS_MAX = 2_000;
/** Under a light load, release once the memory held has grown this much since the last release. */
const LIGHT_GROWTH_BYTES = 32 * 1024 ** 2;
/** The fewest checks between such releases: each release delays requests. */
const LIGHT_CHECKS_APART = 6;

export interface IdleOptions {
  readonly clock: Clock;
  /** Processor time of the process so far. */
  readonly workedMs: () => number;
  /** Reads and writes so far. */
  readonly served: () => number;
  /** The heap, and the buffers beside it, with their garbage. */
  readonly heldBytes: () => number;
  /** Gives back what is held for the next requests. */
  readonly release: () => void;
}

/**
 * Calls `release` twice after each busy period. Otherwise the caches and garbage of one load would
 * stay until the next, since V8 collects nothing while nothing is allocated. A Kubernetes cluster's
 * store is never at rest, because its nodes renew their leases, so a light load also counts when
 * much memory is held.
 */
export function releaseWhenIdle({
  clock,
  workedMs,
  served,
  heldBytes,
  release,
}: IdleOptions): void {
  let lastMs = workedMs();
  let lastServed = served();
  let restingChecks = 0;
  let checksSinceRelease = LIGHT_CHECKS_APART;
  let leastBytes = heldBytes();
  // Stays true when V8 collects by itself: that leaves holes in the C library's heap.
  let hasGrown = false;
  clock.every(CHECK_INTERVAL_MS, () => {
    const [nowMs, nowServed, nowBytes] = [workedMs(), served(), heldBytes()];
    const [share, requests] = [(nowMs - lastMs) / CHECK_INTERVAL_MS, nowServed - lastServed];
    [lastMs, lastServed] = [nowMs, nowServed];
    const isIdle = share < (requests > UNASKED_REQUESTS_MAX ? REST_SHARE : UNASKED_SHARE);
    restingChecks = isIdle ? restingChecks + 1 : 0;
    checksSinceRelease++;
    leastBytes = Math.min(leastBytes, nowBytes);
    hasGrown ||= nowBytes - leastBytes >= LIGHT_GROWTH_BYTES;
    const isLight = share < LIGHT_SHARE && requests <= LIGHT_REQUESTS_MAX;
    const isDue = isLight && hasGrown && checksSinceRelease >= LIGHT_CHECKS_APART;
    if (!isDue && !RELEASING_CHECKS.includes(restingChecks)) return;
    release();
    [checksSinceRelease, leastBytes, hasGrown] = [0, heldBytes(), false];
  });
}

/**
 * Returns the free pages inside the C library's heap to the system, which otherwise gets back only
 * those at the heap's end. Threads, compilers and buffers leave 10 MB there after a start, and more
 * after a load.
 * @returns the reason if that is not possible: only glibc can do it, and Node has no call for it
 */
export function trimHeap(): string | undefined {
  if (process.platform !== "linux") return `${process.platform} has no malloc_trim`;
  try {
    loadNativeLibrary(null).func("int malloc_trim(size_t)")(0);
    return undefined;
  } catch (error) {
    return messageOf(error).split("\n", 1)[0];
  }
}
