import { getHeapStatistics } from "node:v8";
import { memoryLimitBytes } from "@kvorum/base/node";
import { type TransportLimits, transportLimits } from "@kvorum/grpc";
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
  /** What all connections share: for replies that wait, large requests, and bytes read ahead. */
  readonly transport: Pick<
    TransportLimits,
    "sharedQueueBytes" | "uploadsBytesMax" | "backlogsBytesMax"
  >;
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
  const share = (bytesMax: number, parts: number): number =>
    Math.min(bytesMax, Math.floor(limitBytes / parts));
  return {
    valueCacheBytes: share(mvccLimits.valueCacheBytes, 10),
    bufferedBytesPressure: share(mvccLimits.bufferedBytesPressure, 16),
    proposalsQueuedBytesMax: share(serverLimits.proposalsQueuedBytesMax, 8),
    transport: {
      sharedQueueBytes: share(transportLimits.sharedQueueBytes, 8),
      uploadsBytesMax: share(transportLimits.uploadsBytesMax, 16),
      backlogsBytesMax: share(transportLimits.backlogsBytesMax, 8),
    },
    txnListsBytesMax: Math.floor(limitBytes / 8),
  };
}
