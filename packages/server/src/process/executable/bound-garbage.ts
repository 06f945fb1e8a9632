import { getHeapStatistics, setFlagsFromString } from "node:v8";
import type { Clock } from "@kvorum/base";
import { garbageCollector } from "@kvorum/base/node";
import { residentBytes } from "../../shared/observe/process-metrics.ts";

/** How often the heap is looked at until it is large. */
const CHECK_INTERVAL_MS = 2_000;
/** A heap above this is large, as with some hundred thousand leases or watches. */
const LARGE_HEAP_BYTES = 96 * 1024 ** 2;
/** A heap is also large above this share of the process's memory limit. */
const LARGE_HEAP_SHARE = 1 / 16;
/** A large heap may grow by this share of its live data before the old generation is collected. */
const GROWTH_PERCENT = 40;

/**
 * Below this memory limit, garbage is also collected whenever the process uses much of the limit.
 */
const SCARCE_MEMORY_BYTES = 512 * 1024 ** 2;
const SCARCE_SHARE = 0.6;
const SCARCE_CHECK_INTERVAL_MS = 500;
/** Between two such collections, which take some 50 ms each: a hundredth of the time at most. */
const COLLECT_INTERVAL_MS = 5_000;

/**
 * Once the heap is large, makes V8 collect before garbage reaches half the size of the live data.
 * By default V8 lets a busy heap double, which cost 100 MB more with a million keys. Small heaps
 * are left alone, because the same rule would cause many collections.
 */
export function boundGarbage(clock: Clock, memoryLimitBytes: number): void {
  const largeBytes = Math.min(LARGE_HEAP_BYTES, memoryLimitBytes * LARGE_HEAP_SHARE);
  const timer = clock.every(CHECK_INTERVAL_MS, () => {
    if (getHeapStatistics().used_heap_size < largeBytes) return;
    timer.clear();
    setFlagsFromString(`--heap-growing-percent=${GROWTH_PERCENT}`);
  });
  if (memoryLimitBytes < SCARCE_MEMORY_BYTES) collectWhenScarce(clock, memoryLimitBytes);
}

/** Collects all garbage, unless the heap is so large that it would hold up everything for long. */
export function collectSmallHeap(): void {
  if (getHeapStatistics().used_heap_size < LARGE_HEAP_BYTES) garbageCollector()();
}

/**
 * V8 knows its heap limit but not the process's memory limit, so the off-heap garbage of large
 * responses would stay until the heap has grown.
 */
function collectWhenScarce(clock: Clock, memoryLimitBytes: number): void {
  const collect = garbageCollector();
  let collectedMs = clock.nowMs() - COLLECT_INTERVAL_MS;
  clock.every(SCARCE_CHECK_INTERVAL_MS, () => {
    if ((residentBytes() ?? 0) < memoryLimitBytes * SCARCE_SHARE) return;
    if (clock.nowMs() - collectedMs < COLLECT_INTERVAL_MS) return;
    collect();
    collectedMs = clock.nowMs();
  });
}
