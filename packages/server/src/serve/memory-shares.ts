import { getHeapStatistics } from "node:v8";
import { memoryLimitBytes } from "@kvorum/base/node";
import { transportLimits } from "@kvorum/grpc";
import { mvccLimits } from "@kvorum/mvcc";
import { serverLimits } from "../limits.js";

/** Bounds of what is kept in memory, in bytes. */
export interface MemoryShares {
  /** For records that were written or read lately. */
  readonly valueCacheBytes: number;
  /** Changes that wait for the engine, above which proposals are slowed down. */
  readonly bufferedBytesPressure: number;
  /** Requests that wait to be proposed, above which more are refused. */
  readonly proposalsQueuedBytesMax: number;
  /** Replies that wait for all clients, near which they are made in short portions. */
  readonly sharedQueueBytes: number;
  /** Once a transaction's ranges have listed this many bytes, it reads no further range. */
  readonly txnListsBytesMax: number;
}

/** Node gives the heap at least this part of the memory, unless --max-old-space-size says less. */
const HEAP_SHARE = 4;

/**
 * The memory that caches and buffers take their shares of: the limit, or less if the heap is small.
 */
export function sharedMemoryBytes(heapLimitBytes = getHeapStatistics().heap_size_limit): number {
  return Math.min(memoryLimitBytes(), heapLimitBytes * HEAP_SHARE);
}

/**
 * Caches are for speed, so they give way first where memory is scarce: with 256 MB the keys, the
 * code and the threads of a store of 100,000 keys take more than half of it.
 */
export function memorySharesOf(limitBytes: number): MemoryShares {
  return {
    valueCacheBytes: Math.min(mvccLimits.valueCacheBytes, Math.floor(limitBytes / 10)),
    bufferedBytesPressure: Math.min(mvccLimits.bufferedBytesPressure, Math.floor(limitBytes / 16)),
    proposalsQueuedBytesMax: Math.min(
      serverLimits.proposalsQueuedBytesMax,
      Math.floor(limitBytes / 8),
    ),
    sharedQueueBytes: Math.min(transportLimits.sharedQueueBytes, Math.floor(limitBytes / 8)),
    txnListsBytesMax: Math.floor(limitBytes / 8),
  };
}
