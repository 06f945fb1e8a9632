import {
  apiError,
  etcdserverpb,
  type RawKeyValue,
  type RawRangeResponse,
  type ResponseConsumer,
  type UnreadList,
} from "@kvorum/api";
import { emptyRevision } from "../key-index/found-revision.ts";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import { keyAfter } from "../key-index/tree-index.ts";
import { limits } from "../limits.ts";
import { encodeIndexedKey } from "../record/key-value.ts";
import { readableRevision, type StoreState, toKeyRange } from "../store-state.ts";
import { BatchTimer } from "./batch-timer.ts";
import { prefetchRange } from "./prefetch.ts";
import { type RangeAt, RangeRead } from "./range.ts";
import { hasRevisionFilters, isInKeyOrder } from "./range-options.ts";
import { RecordList } from "./record-list.ts";
import { endsBatch, portionOf, type ResponseBudget, responseBudget } from "./response-budget.ts";
import { runTimeSlice } from "./time-slices.ts";

/** One message of a RangeStream. An empty chunk that is not the last only yields to other work. */
export interface RangeChunk {
  /** The caller may empty it; otherwise the generator keeps the records until the next chunk. */
  readonly kvs: RawKeyValue[];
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
      const { kvs, unread, more, count } = yield* readWhole(state, read);
      // Counted only now, since a long read may be abandoned and retried.
      state.counters.ranges++;
      if (unread !== undefined) yield* chunksOfList(kvs, unread, consumer);
      yield { kvs: unread === undefined ? [...kvs] : [], last: { revision, more, count } };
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

function* chunksOfList(
  kvs: readonly RawKeyValue[],
  unread: UnreadList,
  consumer: ResponseConsumer | undefined,
): Generator<RangeChunk, void, void> {
  const release = unread.keep();
  try {
    if (kvs.length > 0) yield { kvs: [...kvs], last: undefined };
    for (const later of unread.batches(consumer)) {
      yield later.length > 0 ? { kvs: later, last: undefined } : DEFERRED;
    }
  } finally {
    release();
  }
}

const DEFERRED: RangeChunk = { kvs: [], last: undefined, isPutOff: true };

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
      yield { kvs: [], last: undefined };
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
    const isScan = sent + chunkLimit > limits.rangeScanKeys;
    const read = { at, request, keysMax: chunkLimit, consumer, isScan };
    const chunk = readChunk(state, { start: from, end }, read);
    sent += chunk.kvs.length;
    if (chunk.next === undefined || sent === limit) {
      const more = chunk.next !== undefined;
      const rest = { start: chunk.next!, end };
      const count = more ? countOf(state, at, { whole: { start, end }, sent, rest }) : sent;
      yield { kvs: chunk.kvs, last: { revision, more, count } };
      return;
    }
    from = chunk.next;
    if (chunk.kvs.length === 0) {
      yield DEFERRED;
      continue;
    }
    // A chunk has fewer keys than requested if it hit its time or byte limit.
    chunkLimit = chunk.kvs.length;
    if (chunk.bytes < requestBytesMax / 2) chunkLimit *= 2;
    else if (chunk.bytes > requestBytesMax * 2) chunkLimit = Math.max(1, chunkLimit >>> 1);
    chunkLimit = Math.min(chunkLimit, limit - sent, limits.rangeStreamKeysMax);
    yield { kvs: chunk.kvs, last: undefined };
  }
}

interface StreamChunk {
  readonly kvs: RawKeyValue[];
  readonly bytes: number;
  /** Where the next chunk begins; undefined when the range has no more keys. */
  readonly next: string | undefined;
}

function readChunk(
  state: StoreState,
  range: KeyRange,
  options: {
    readonly at: number;
    readonly request: etcdserverpb.RangeRequest;
    readonly keysMax: number;
    readonly consumer: ResponseConsumer | undefined;
    readonly isScan: boolean;
  },
): StreamChunk {
  const { at, request, consumer, isScan } = options;
  const bytesMax = portionOf(consumer, limits.responseReadBytes);
  const defersLarge = consumer?.defersLarge && !request.keysOnly;
  let { keysMax } = options;
  const timer = new BatchTimer(state);
  if (!request.keysOnly) prefetchRange(state, range, { at, keysMax });
  const kvs = new RecordList(state);
  let bytes = 0;
  let lastKey = "";
  let next: string | undefined;
  const found = emptyRevision();
  state.index.visit(range, at, found, (key, leaf, place) => {
    if (kvs.length === keysMax) {
      next = keyAfter(lastKey);
      return false;
    }
    if (defersLarge && endsBatch(consumer, kvs, state.records.sizes.of(found.main, found.sub))) {
      next = key();
      return false;
    }
    const bare = request.keysOnly ? encodeIndexedKey(leaf, place, found) : undefined;
    if (bare !== undefined) kvs.push(bare);
    bytes += (bare?.length ?? kvs.add(found.main, found.sub, isScan)) + KEY_VALUE_OVERHEAD_BYTES;
    if (bytes >= bytesMax || timer.isOver(kvs, bytes)) keysMax = kvs.length;
    if (kvs.length === keysMax) lastKey = key();
    return true;
  });
  const chunk = { kvs: kvs.complete(), bytes, next };
  timer.end();
  return chunk;
}

/** Tag and length of one KeyValue in a RangeResponse, about. */
const KEY_VALUE_OVERHEAD_BYTES = 3;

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
