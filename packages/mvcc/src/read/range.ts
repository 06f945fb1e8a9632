import { etcdserverpb, type RawKeyValue, type RawRangeResponse } from "@kvorum/api";
import { bytesToLatin1 } from "@kvorum/base";
import { emptyRevision } from "../key-index/found-revision.ts";
import type { KeyLeaf } from "../key-index/packed/key-leaf.ts";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import { keyAfter } from "../key-index/tree-index.ts";
import { limits } from "../limits.ts";
import { encodeIndexedKey } from "../record/key-value.ts";
import { type StoreState, toKeyOrRange } from "../store-state.ts";
import { BareRecords } from "./bare-records.ts";
import { prefetchRange, prefetchRevisions } from "./prefetch.ts";
import { RangeItems } from "./range-items.ts";
import {
  hasRevisionFilters,
  type IndexedItem,
  isInKeyOrder,
  keyOnly,
  passesFilters,
  withoutValue,
} from "./range-options.ts";
import { RecordList } from "./record-list.ts";
import type { RemainingKeyCounts } from "./remaining-key-counts.ts";
import {
  chargeBudget,
  fitsResponseBudget,
  type ResponseBudget,
  responseBudget,
} from "./response-budget.ts";
import { type RangeReader, readAtOnce, readInTimeSlices, type SteppedRead } from "./time-slices.ts";
import { UnreadRecords } from "./unread-records.ts";

type RangeRequest = etcdserverpb.RangeRequest;
const { RangeRequest_SortTarget: SortTarget } = etcdserverpb;

export interface RangeAt {
  /** The readable revision that is read. */
  readonly at: number;
  /** The revision for the response's header. */
  readonly headerRevision: number;
}

interface RangeReadOptions {
  readonly budget: ResponseBudget;
  /** Records that are already in memory are charged to the budget only for their objects. */
  readonly sparesCached?: boolean;
  /** Absent within a transaction, which may still add changes to its revision. */
  readonly remainingKeys?: RemainingKeyCounts;
}

/** Walks the range in one go, however long it takes. @throws as `RecordReader.read` */
export function rangeNow(
  state: StoreState,
  request: RangeRequest,
  when: RangeAt,
  budget: ResponseBudget,
): RawRangeResponse {
  if (request.rangeEnd.length === 0 && budget.bytesLeft > 0 && !budget.defersLarge) {
    const response = rangeOneKey(state, request, when);
    chargeBudget(budget, response.kvs[0]?.length ?? 0);
    return response;
  }
  return readAtOnce(new RangeRead(state, request, when, { budget }));
}

/** See `readInTimeSlices`. If a promise is returned, `request` is borrowed until it settles. */
export function rangeInChunks(
  state: StoreState,
  request: RangeRequest,
  when: RangeAt,
  reader?: RangeReader,
): RawRangeResponse | Promise<RawRangeResponse> {
  if (request.rangeEnd.length === 0 && !reader?.defersLarge)
    return rangeOneKey(state, request, when);
  const budget =
    reader === undefined ? { bytesLeft: Number.POSITIVE_INFINITY } : responseBudget(reader);
  if (request.rangeEnd.length === 0) return rangeNow(state, request, when, budget);
  const range = new RangeRead(state, request, when, {
    budget,
    sparesCached: true,
    remainingKeys: state.remainingKeys,
  });
  return readInTimeSlices(state, range, when.at, reader);
}

/** The hot path: one key, one record. */
function rangeOneKey(state: StoreState, request: RangeRequest, when: RangeAt): RawRangeResponse {
  state.keyReads++;
  const key = bytesToLatin1(request.key);
  const isFound = state.index.find(key, when.at, found);
  const kvs: RawKeyValue[] = [];
  if (isFound && !request.countOnly && passesFilters(request, found)) {
    kvs.push(
      request.keysOnly
        ? oneKeyOnly(state, request, { key, ...found })
        : state.reader.read(found.main, found.sub),
    );
  }
  const count = isFound ? 1 : 0;
  return { kind: "range", revision: when.headerRevision, kvs, more: false, count };
}

function oneKeyOnly(state: StoreState, request: RangeRequest, item: IndexedItem): RawKeyValue {
  const isFromIndex = request.sortTarget !== SortTarget.VALUE;
  return isFromIndex ? keyOnly(item) : withoutValue(state.reader.read(item.main, item.sub));
}

const found = emptyRevision();

/**
 * A range read in progress. The walk covers the whole range, because the count is exact. If the
 * response is in key order and unfiltered, the walk reads the records of the first keys as it
 * passes them. Otherwise it collects items, which are filtered by the index's own data, sorted, cut
 * to the limit and only then read.
 */
export class RangeRead implements SteppedRead<RawRangeResponse> {
  readonly #state: StoreState;
  readonly #request: RangeRequest;
  readonly #when: RangeAt;
  readonly #range: KeyRange;
  readonly #remainingKeys: RemainingKeyCounts | undefined;
  /** Items or records wanted before the cut. */
  readonly #fetchMax: number;
  readonly #limit: number;
  /** Undefined if the walk reads the records directly. */
  readonly #items: RangeItems | undefined;
  #isArranged = false;
  readonly #found = emptyRevision();
  /** Keys that have passed the filters. */
  #noted = 0;
  readonly #kvs: RecordList;
  readonly #budget: ResponseBudget;
  readonly #sparesCached: boolean;
  /** Each record's charge to the budget beyond its bytes: many tiny ones also fill the heap. */
  readonly #objectBytes: number;
  /** The response's records after `#kvs`: `#bare` with keys_only, otherwise `#unread`. */
  #unread: UnreadRecords | undefined;
  #bare: BareRecords | undefined;
  #count = 0;
  #more = false;
  /** The key at which the walk continues; undefined once it is over. */
  #next: string | undefined;
  /** The part of the range after the response's last record. */
  #remainder: KeyRange | undefined;

  constructor(state: StoreState, request: RangeRequest, when: RangeAt, options: RangeReadOptions) {
    this.#state = state;
    this.#request = request;
    this.#kvs = new RecordList(state);
    this.#when = when;
    this.#range = toKeyOrRange(request.key, request.rangeEnd);
    this.#remainingKeys = options.remainingKeys;
    this.#budget = options.budget;
    this.#sparesCached = options.sparesCached ?? false;
    const recordsMax =
      (state.txnListsBytesMax * limits.responseObjectsShare) / limits.recordOverheadBytes;
    this.#objectBytes = Math.ceil(limits.responseReadBytes / recordsMax);
    this.#next = this.#range.start;
    const fetchesAll = !isInKeyOrder(request) || hasRevisionFilters(request);
    this.#limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
    if (fetchesAll) this.#items = new RangeItems(state.reader, request);
    if (request.countOnly) this.#fetchMax = 0;
    else this.#fetchMax = fetchesAll ? Number.POSITIVE_INFINITY : this.#limit;
  }

  get heldBytes(): number {
    return ((this.#unread ?? this.#bare)?.heldBytes ?? 0) + (this.#items?.heldBytes ?? 0);
  }

  step(units: number): boolean {
    const isReady = this.#advance(units);
    this.#kvs.complete();
    return isReady;
  }

  #advance(units: number): boolean {
    const items = this.#items;
    if (!this.#isArranged) {
      this.#isArranged = this.#arrange(units);
      if (!this.#isArranged || (items?.count ?? 0) > KEYS_AFTER_WALK) return false;
    }
    return items === undefined || this.#materialize(items, units);
  }

  response(): RawRangeResponse {
    const response = {
      kind: "range",
      revision: this.#when.headerRevision,
      kvs: this.#kvs.complete(),
      more: this.#more,
      count: this.#count,
    } as const;
    this.#bare?.pack();
    const unread = this.#unread ?? this.#bare;
    return unread === undefined ? response : { ...response, unread };
  }

  get #readsDirectly(): boolean {
    return this.#items === undefined;
  }

  /** Records of the response so far. */
  get #listed(): number {
    return this.#kvs.length + ((this.#unread ?? this.#bare)?.count ?? 0);
  }

  #list(main: number, sub: number): void {
    if (!this.#fitsBudget(main, sub)) {
      this.#unread ??= new UnreadRecords(this.#state, this.#when.at, this.#budget);
      this.#unread.add(main, sub);
      return;
    }
    const kvs = this.#kvs;
    const before = kvs.engineBytes;
    const length = kvs.add(main, sub, kvs.length >= limits.rangeScanKeys);
    this.#budget.bytesLeft -= this.#objectBytes;
    chargeBudget(this.#budget, this.#sparesCached ? kvs.engineBytes - before : length);
  }

  /** Deferring a cached record would save no memory, and let a compaction break a long list. */
  #fitsBudget(main: number, sub: number): boolean {
    const { bytesLeft, defersLarge } = this.#budget;
    const mayBeFree = defersLarge && this.#sparesCached && bytesLeft > 0;
    if (mayBeFree && this.#state.reader.holds({ main, sub })) return true;
    return fitsResponseBudget(this.#state, this.#budget, main, sub);
  }

  #listBare(record: RawKeyValue): void {
    if (this.#budget.bytesLeft <= 0) {
      this.#bare ??= new BareRecords();
      this.#bare.add(record);
      return;
    }
    this.#kvs.push(record);
    chargeBudget(this.#budget, record.length + limits.recordOverheadBytes);
  }

  #walk(units: number): void {
    let left = units;
    if (!this.#hasFetched()) {
      const range = { start: this.#next!, end: this.#range.end };
      this.#next = undefined;
      const isReading = this.#readsDirectly
        ? this.#budget.bytesLeft > 0 && !this.#request.keysOnly
        : this.#request.sortTarget === SortTarget.VALUE;
      if (isReading) this.#prefetch(range, units);
      this.#state.index.visit(range, this.#when.at, this.#found, (key, leaf, index) => {
        this.#count++;
        left -= this.#note(leaf, index) ? limits.rangeFetchUnits : 1;
        if (left > 0 && !this.#hasFetched()) return true;
        this.#next = keyAfter(key());
        return false;
      });
    }
    if (this.#next === undefined || this.#knowsCount() || left <= 0) return;
    // Keys after the last wanted one are only counted, which is several times faster.
    const rest = { start: this.#next, end: this.#range.end };
    const { count, next } = this.#state.index.count(rest, this.#when.at, left);
    this.#count += count;
    this.#next = next;
  }

  #prefetch(range: KeyRange, units: number): void {
    const keysMax = Math.min(units / limits.rangeFetchUnits, this.#fetchMax - this.#kvs.length);
    prefetchRange(this.#state, range, { at: this.#when.at, keysMax });
  }

  /** Whether the walk can end because the previous page has already counted the keys. */
  #knowsCount(): boolean {
    if (this.#remainder !== undefined || !this.#readsDirectly || !this.#hasFetched()) return false;
    this.#remainder = { start: this.#next!, end: this.#range.end };
    const count = this.#remainingKeys?.find(this.#when.at, this.#range);
    if (count === undefined) return false;
    this.#count = count;
    this.#next = undefined;
    return true;
  }

  #hasFetched(): boolean {
    return (this.#readsDirectly ? this.#listed : this.#noted) >= this.#fetchMax;
  }

  /** @returns whether the key was fetched, not only counted */
  #note(leaf: KeyLeaf, index: number): boolean {
    const found = this.#found;
    if (this.#items === undefined) {
      if (this.#request.keysOnly) this.#listBare(encodeIndexedKey(leaf, index, found));
      else this.#list(found.main, found.sub);
      return true;
    }
    if (!passesFilters(this.#request, found)) return false;
    this.#noted++;
    return this.#items.add(found, leaf, index);
  }

  /** Walks, then sorts. @returns whether the keys of the response and their order are known */
  #arrange(units: number): boolean {
    if (this.#next !== undefined) this.#walk(units);
    if (this.#next !== undefined) return false;
    if (this.#request.countOnly) return true;
    if (this.#items !== undefined) {
      this.#more = this.#noted > this.#limit;
      return this.#items.sort(Math.ceil(units / limits.rangeFetchUnits));
    }
    this.#more = this.#count > this.#limit;
    if (this.#more)
      this.#remainingKeys?.note(this.#when.at, this.#remainder!, this.#count - this.#limit);
    return true;
  }

  #materialize(items: RangeItems, units: number): boolean {
    const { keysOnly, sortTarget } = this.#request;
    const from = this.#listed;
    const to = Math.min(items.count, from + units / limits.rangeFetchUnits);
    const isReading = keysOnly ? sortTarget === SortTarget.VALUE : this.#budget.bytesLeft > 0;
    if (isReading && this.#state.records.isCold) {
      const revisions = Array.from({ length: to - from }, (_, i) => items.revisionAt(from + i));
      prefetchRevisions(this.#state, revisions);
    }
    for (let i = from; i < to; i++) {
      if (keysOnly) this.#listBare(items.bareAt(i));
      else {
        const { main, sub } = items.revisionAt(i);
        this.#list(main, sub);
      }
    }
    return to === items.count;
  }
}

/** Items that may still be turned into records in the turn that ended the walk. */
const KEYS_AFTER_WALK = 100;
