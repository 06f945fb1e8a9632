import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { Clock } from "@kvorum/base";
import { residentBytes } from "../observe/process-metrics.js";

/** How often the heap is looked at until it is large. */
const CHECK_INTERVAL_MS = 2_000;
/** A heap above this is large: a store of some hundred thousand keys. */
const LARGE_HEAP_BYTES = 96 * 1024 ** 2;
/** So is one that is alive in more than this share of the memory that the process may have. */
const LARGE_HEAP_SHARE = 1 / 16;
/** A large heap may grow by this share of what is alive before the old part of it is collected. */
const GROWTH_PERCENT = 40;

/** With less memory than this, garbage is also collected when the process has much of it. */
const SCARCE_MEMORY_BYTES = 512 * 1024 ** 2;
const SCARCE_SHARE = 0.6;
const SCARCE_CHECK_INTERVAL_MS = 500;
/** Between two such collections, which take some 50 ms each: a hundredth of the time at most. */
const COLLECT_INTERVAL_MS = 5_000;

/**
 * Once the heap is large, has V8 collect garbage before half as much as is alive has come together.
 * Left to itself it lets a busy heap double, which was 100 MB more with a million keys. Small heaps
 * are left alone, where the same rule would mean many collections.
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
  if (getHeapStatistics().used_heap_size < LARGE_HEAP_BYTES) collector()();
}

function collector(): () => void {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc");
}

/**
 * V8 knows the limit of its heap, not that of the process: what large replies leave outside of the
 * heap stays until the heap has grown.
 */
function collectWhenScarce(clock: Clock, memoryLimitBytes: number): void {
  const collect = collector();
  let collectedMs = clock.nowMs() - COLLECT_INTERVAL_MS;
  clock.every(SCARCE_CHECK_INTERVAL_MS, () => {
    if ((residentBytes() ?? 0) < memoryLimitBytes * SCARCE_SHARE) return;
    if (clock.nowMs() - collectedMs < COLLECT_INTERVAL_MS) return;
    collect();
    collectedMs = clock.nowMs();
  });
}
