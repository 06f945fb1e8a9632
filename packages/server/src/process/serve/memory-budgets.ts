import { getHeapStatistics } from "node:v8";
import { memoryLimitBytes } from "@kvorum/base/node";
import { transportLimits } from "@kvorum/grpc";
import { mvccLimits } from "@kvorum/mvcc";
import { serverLimits } from "../../shared/limits.ts";

/**
 * A member's memory budgets: each is a fraction of the memory, up to a bound. The cache is only for
 * speed, so it is small where memory is scarce: with 256 MB, the keys, the code and the threads of
 * a store of 100,000 keys take more than half.
 *
 * Two more budgets follow `proposals`: a leader's uncommitted entries (`uncommittedShare`), and the
 * entries that a follower gets out of order. So the sum is above the whole memory. That overcommit
 * is intended: several budgets count the same request at different stages, and fill only under
 * different kinds of overload.
 *
 * The table is a function, because tests lower the bounds after the import.
 */
const budgetTable = () => ({
  /** Records that were written or read lately. */
  value_cache: { fraction: 1 / 10, bytesMax: mvccLimits.valueCacheBytes },
  /** Changes that wait for the engine; applying is throttled as it fills. */
  write_buffer: { fraction: 1 / 16, bytesMax: mvccLimits.bufferedBytesPressure },
  /** Requests that wait to be proposed; more are refused. */
  proposals: { fraction: 1 / 8, bytesMax: serverLimits.proposalsQueuedBytesMax },
  /** The send queues of all connections. */
  responses: { fraction: 1 / 8, bytesMax: transportLimits.sharedQueueBytes },
  /** Large requests in flight. The JSON gateway has as much again. */
  uploads: { fraction: 1 / 16, bytesMax: transportLimits.uploadsBytesMax },
  /** Bytes that were read from sockets and not yet parsed. */
  socket_backlog: { fraction: 1 / 8, bytesMax: transportLimits.backlogsBytesMax },
  /** What one transaction's ranges may list; it then reads no further range. */
  txn_lists: { fraction: 1 / 8, bytesMax: UNBOUNDED },
  /** Open requests as the transport holds them. The JSON gateway has half as much again. */
  requests: { fraction: 1 / 4, bytesMax: UNBOUNDED },
  /** Unread responses, above which reads wait. The JSON gateway has half as much again. */
  unread_responses: { fraction: 1 / 4, bytesMax: UNBOUNDED },
  /** The heap of HTTP requests with long headers or forms. */
  large_requests: { fraction: 1 / 16, bytesMax: UNBOUNDED },
  /** The heap of the v2 API's keys. */
  v2_keys: { fraction: 1 / 16, bytesMax: UNBOUNDED },
  /** The heap of users and roles. */
  auth: { fraction: 1 / 32, bytesMax: UNBOUNDED },
});

const UNBOUNDED = Number.POSITIVE_INFINITY;

/**
 * The memory that a member needs for each of the things that it limits by count. Those on the heap
 * take up to a quarter of it at their limit. Source: measured with a heap of 64 MB.
 */
const BYTES_EACH = {
  /** Items in the lists of one request, such as a transaction's operations. */
  listItems: 16 * 1024,
  /** Snapshot downloads, hashes, and lists of a lease's keys that are being made. */
  largeJobs: 128 * 1024 ** 2,
} as const;

/** How many of each a member admits. */
export function memoryCountsOf(memoryBytes: number): Record<keyof typeof BYTES_EACH, number> {
  const count = (bytesEach: number) => Math.max(1, Math.round(memoryBytes / bytesEach));
  return {
    listItems: count(BYTES_EACH.listItems),
    largeJobs: count(BYTES_EACH.largeJobs),
  };
}

/** In bytes. */
export type MemoryBudgets = Readonly<Record<keyof ReturnType<typeof budgetTable>, number>>;

/** Node gives the heap at least this part of the memory, unless --max-old-space-size says less. */
const HEAP_SHARE = 4;

/**
 * The memory that caches and buffers take their budgets from: the limit, or less if the heap is small.
 */
export function sharedMemoryBytes(heapLimitBytes = lastingHeapBytes()): number {
  return Math.min(memoryLimitBytes(), heapLimitBytes * HEAP_SHARE);
}

/**
 * The size of `ClientMemory` in bytes of heap, and what a connection counts for in it. Clients may
 * have half of the memory, since an empty member with 256 MB already has a third; with its garbage,
 * heap takes up to twice its size. They may also have only half of the heap: the code takes a quarter
 * of one of 64 MB, and V8 gives up if it collects all the time with four fifths in use.
 */
export function clientBudgetOf(
  memoryBytes = sharedMemoryBytes(),
  heapLimitBytes = lastingHeapBytes(),
) {
  const residentBytesMax = memoryBytes / 2;
  const bytesMax = Math.floor(Math.min(residentBytesMax, heapLimitBytes) / 2);
  const { connectionBytes: plain, tlsConnection } = serverLimits;
  const asHeapBytes = Math.ceil((tlsConnection.residentBytes * bytesMax) / residentBytesMax);
  return {
    bytesMax,
    connectionBytes: { plain, tls: Math.max(tlsConnection.heapBytes, asHeapBytes) },
  };
}

/** V8's heap limit includes the young generation, which holds nothing for long. */
function lastingHeapBytes(): number {
  const flags = `${process.env.NODE_OPTIONS} ${process.execArgv.join(" ")}`;
  const last = [...flags.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1);
  const flagBytes = Number(last?.[1]) * 1024 ** 2 || Number.POSITIVE_INFINITY;
  return Math.min(getHeapStatistics().heap_size_limit, flagBytes);
}

/** @param cacheBytes --cache-bytes, if given */
export function memoryBudgetsOf(memoryBytes: number, cacheBytes?: number): MemoryBudgets {
  const budgets = Object.fromEntries(
    Object.entries(budgetTable()).map(([name, { fraction, bytesMax }]) => [
      name,
      Math.min(bytesMax, Math.floor(memoryBytes * fraction)),
    ]),
  ) as MemoryBudgets;
  return { ...budgets, value_cache: cacheBytes ?? budgets.value_cache };
}
