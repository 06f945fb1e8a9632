import {
  apiError,
  etcdserverpb,
  type RawBatch,
  type RawRangeResponse,
  type ResponseConsumer,
} from "@kvorum/api";
import { emptyRevision } from "../key-index/found-revision.ts";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import { keyAfter } from "../key-index/tree-index.ts";
import { limits } from "../limits.ts";
import { sizeOfIndexedKey, writeIndexedKey } from "../record/key-value.ts";
import { WireRecords } from "../record/wire-records.ts";
import { readableRevision, type StoreState, toKeyRange } from "../store-state.ts";
import { type RangeAt, RangeRead } from "./range.ts";
import { hasRevisionFilters, isInKeyOrder } from "./range-options.ts";
import { RecordList } from "./record-list.ts";
import { portionOf, type ResponseBudget, responseBudget } from "./response-budget.ts";
import { runTimeSlice } from "./time-slices.ts";

/** One message of a RangeStream. An empty chunk that is not the last only yields to other work. */
export interface RangeChunk {
  /** Undefined if the chunk is empty. */
  readonly kvs: RawBatch | undefined;
  /** Only the last message has a header, more and count. */
  readonly last:
    | { readonly revision: number; readonly more: boolean; readonly count: number }
    | undefined;
  /** The chunk is empty because the consumer did not admit the next record. */
  readonly isPutOff?: boolean;
}

/**
 * See `Store.rangeChunks`. With a sort target other than the key and no sort order, the whole range
 * is sorted, as in Range. etcd does the same if the range fits its first chunk. In a longer range
 * it sorts each chunk separately and then loses its place, which no client can want.
 * Source: etcd 3.7, EtcdServer.rangeStream.
 */
export function* rangeChunks(
  state: StoreState,
  request: etcdserverpb.RangeRequest,
  requestBytesMax: number,
  consumer?: ResponseConsumer,
): Generator<RangeChunk, void, void> {
  const isSorted = !isInKeyOrder(request);
  const hasOrder = request.sortOrder !== etcdserverpb.RangeRequest_SortOrder.NONE;
  if (isSorted && hasOrder) throw apiError("streamSortUnsupported");
  if (hasRevisionFilters(request)) throw apiError("streamFilterUnsupported");
  const revision = state.currentRevision;
  const at = readableRevision(state, request.revision, revision);
  const pin = state.pins.lend(at);
  try {
    // As in etcd, a single key or a negative limit gets one chunk, unless the result is long.
    const isWhole =
      request.countOnly || request.rangeEnd.length === 0 || request.limit < 0 || isSorted;
    const refuseIfLost = (): void => {
      if (pin.isLost) throw apiError(at < state.compactRevision ? "compacted" : "timeout");
    };
    if (isWhole) {
      const when = { at, headerRevision: revision };
      const read = { request, when, budget: responseBudget(consumer), refuseIfLost };
      const { kvs, more, count } = yield* readWhole(state, read);
      // Counted only now, since a long read may be abandoned and retried.
      state.counters.ranges++;
      const release = kvs.keep();
      try {
        yield* chunksOfList(kvs.batches(consumer), kvs.count, { revision, more, count });
      } finally {
        release();
      }
      return;
    }
    state.counters.ranges++;
    for (const chunk of chunksOf(state, { request, at, revision, requestBytesMax, consumer })) {
      yield chunk;
      if (chunk.last === undefined) refuseIfLost();
    }
  } finally {
    pin.release();
  }
}

/** @param last goes with the last of the `count` records */
function* chunksOfList(
  batches: Iterable<RawBatch>,
  count: number,
  last: RangeChunk["last"],
): Generator<RangeChunk, void, void> {
  let left = count;
  for (const kvs of batches) {
    left -= kvs.count;
    yield kvs.count === 0 ? DEFERRED : { kvs, last: left === 0 ? last : undefined };
  }
  if (count === 0) yield { kvs: undefined, last };
}

const DEFERRED: RangeChunk = { kvs: undefined, last: undefined, isPutOff: true };

/** Yields only empty chunks, so it never waits for the client. */
function* readWhole(
  state: StoreState,
  options: {
    readonly request: etcdserverpb.RangeRequest;
    readonly when: RangeAt;
    readonly budget: ResponseBudget;
    readonly refuseIfLost: () => void;
  },
): Generator<RangeChunk, RawRangeResponse, void> {
  const { clock, largeReads } = state;
  const range = new RangeRead(state, options.request, options.when, { budget: options.budget });
  try {
    while (!(largeReads.admits(range) && runTimeSlice(clock, range))) {
      yield { kvs: undefined, last: undefined };
      options.refuseIfLost();
    }
    return range.response();
  } finally {
    largeReads.leave(range);
  }
}

function* chunksOf(
  state: StoreState,
  options: {
    readonly request: etcdserverpb.RangeRequest;
    readonly at: number;
    readonly revision: number;
    readonly requestBytesMax: number;
    readonly consumer: ResponseConsumer | undefined;
  },
): Generator<RangeChunk, void, void> {
  const { request, at, revision, requestBytesMax, consumer } = options;
  const { start, end } = toKeyRange(request.key, request.rangeEnd);
  const limit = request.limit === 0 ? Number.POSITIVE_INFINITY : request.limit;
  let from = start;
  let sent = 0;
  let chunkLimit = Math.min(limits.rangeStreamFirstKeys, limit);
  for (;;) {
    const page = listPage(state, { start: from, end }, { at, request, chunkLimit, consumer });
    const { count: listed, next } = page;
    sent += listed;
    if (next === undefined || sent === limit) {
      const more = next !== undefined;
      const rest = { start: next!, end };
      const count = more ? countOf(state, at, { whole: { start, end }, sent, rest }) : sent;
      yield* chunksOfList(page.batches, listed, { revision, more, count });
      return;
    }
    from = next;
    // A page has fewer keys than requested if it hit its byte limit.
    chunkLimit = listed;
    if (page.bytes < requestBytesMax / 2) chunkLimit *= 2;
    else if (page.bytes > requestBytesMax * 2) chunkLimit = Math.max(1, chunkLimit >>> 1);
    chunkLimit = Math.min(chunkLimit, limit - sent, limits.rangeStreamKeysMax);
    yield* chunksOfList(page.batches, listed, undefined);
  }
}

/** The keys of one chunk, or of several if the time slice or the consumer cuts it. */
interface Page {
  readonly count: number;
  readonly bytes: number;
  readonly batches: Iterable<RawBatch>;
  /** Where the next page begins; undefined when the range has no more keys. */
  readonly next: string | undefined;
}

function listPage(
  state: StoreState,
  range: KeyRange,
  options: {
    readonly at: number;
    readonly request: etcdserverpb.RangeRequest;
    readonly chunkLimit: number;
    readonly consumer: ResponseConsumer | undefined;
  },
): Page {
  const { at, request, chunkLimit, consumer } = options;
  const bytesMax = portionOf(consumer, limits.responseReadBytes);
  const bare = new WireRecords(state.blocks);
  const list = new RecordList(state, { at });
  let lastKey: string | undefined;
  let next: string | undefined;
  state.index.visit(range, at, found, (key, leaf, place) => {
    if (lastKey !== undefined) {
      next = keyAfter(lastKey);
      return false;
    }
    if (request.keysOnly) {
      const start = bare.append(sizeOfIndexedKey(leaf, place, found), bare.length);
      writeIndexedKey(leaf, place, found, bare.block, start);
    } else list.add(found.main, found.sub);
    const isFull = bare.length + list.listBytes >= bytesMax;
    if (isFull || bare.count + list.count === chunkLimit) lastKey = key();
    return true;
  });
  const batches = bare.count > 0 ? [bare] : list.batches(consumer, limits.responseReadBytes);
  return { count: bare.count + list.count, bytes: bare.length + list.listBytes, batches, next };
}

const found = emptyRevision();

/** Counts the keys of the whole range, unless the previous page has cached the count. */
function countOf(
  state: StoreState,
  at: number,
  page: { readonly whole: KeyRange; readonly sent: number; readonly rest: KeyRange },
): number {
  const { whole, sent, rest } = page;
  const count =
    state.remainingKeys.find(at, whole) ??
    sent + state.index.count(rest, at, Number.POSITIVE_INFINITY).count;
  state.remainingKeys.note(at, rest, count - sent);
  return count;
}
