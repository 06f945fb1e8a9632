import { etcdserverpb, type RawKeyValue, type RawRangeResponse } from "@kvorum/api";
import { bytesToLatin1 } from "@kvorum/base";
import { BareRecords } from "./bare-records.js";
import type { FoundRevision } from "./found-revision.js";
import { readAheadRange, readAheadRevisions } from "./gathered-reads.js";
import { encodeIndexedKey } from "./key-value.js";
import { limits } from "./limits.js";
import type { ListedRests } from "./listed-rests.js";
import type { KeyLeaf } from "./packed/key-leaf.js";
import type { KeyRange } from "./packed/key-tree.js";
import {
  hasRevisionFilters,
  type IndexedItem,
  type ItemOrder,
  isDefaultOrdering,
  keepFirst,
  keyOnly,
  orderOfItems,
  passesFilters,
  type RangeItem,
  withoutValue,
} from "./range-items.js";
import { SteppedSort } from "./stepped-sort.js";
import { type StoreState, toKeyOrRange } from "./store-state.js";
import { type RangeReader, readAtOnce, readInStretches, type SteppedRead } from "./stretches.js";
import { keyAfter } from "./tree-index.js";
import { type ReplyRoom, replyRoom, UnreadRecords } from "./unread-records.js";
import { ValueSort } from "./value-sort.js";

type RangeRequest = etcdserverpb.RangeRequest;
const { RangeRequest_SortOrder: SortOrder, RangeRequest_SortTarget: SortTarget } = etcdserverpb;

export interface RangeAt {
  /** The readable revision that is read. */
  readonly at: number;
  /** The revision for the reply's header. */
  readonly headerRevision: number;
}

interface RangeReadOptions {
  readonly room: ReplyRoom;
  /** Records that are in memory anyway take room only for their objects. */
  readonly sparesCached?: boolean;
  /** Absent within a transaction, which may still add changes to its revision. */
  readonly rests?: ListedRests;
}

/** Walks the range in one go, however long it takes. @throws as `RecordReader.read` */
export function rangeNow(
  state: StoreState,
  request: RangeRequest,
  when: RangeAt,
  room: ReplyRoom,
): RawRangeResponse {
  if (request.rangeEnd.length === 0 && room.bytesLeft > 0) {
    const response = rangeOneKey(state, request, when);
    room.bytesLeft -= response.kvs[0]?.length ?? 0;
    return response;
  }
  return readAtOnce(new RangeRead(state, request, when, { room }));
}

/** See `readInStretches`. If a promise is returned, `request` is borrowed until it settles. */
export function rangeInChunks(
  state: StoreState,
  request: RangeRequest,
  when: RangeAt,
  reader?: RangeReader,
): RawRangeResponse | Promise<RawRangeResponse> {
  if (request.rangeEnd.length === 0) return rangeOneKey(state, request, when);
  const room = reader === undefined ? { bytesLeft: Number.POSITIVE_INFINITY } : replyRoom();
  const range = new RangeRead(state, request, when, {
    room,
    sparesCached: true,
    rests: state.rests,
  });
  return readInStretches(state, range, when.at, reader);
}

/** The hot path: one key, one record. */
function rangeOneKey(state: StoreState, request: RangeRequest, when: RangeAt): RawRangeResponse {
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

const found: FoundRevision = { main: 0, sub: 0, created: 0, version: 0 };

/**
 * A range read in progress. The walk covers the whole range, because the count is exact. If the
 * reply is in key order and unfiltered, the walk reads the records of the first keys as it passes
 * them. Otherwise it collects items, which are filtered by the index's own data, sorted, cut to the
 * limit and only then read.
 */
export class RangeRead implements SteppedRead<RawRangeResponse> {
  readonly #state: StoreState;
  readonly #request: RangeRequest;
  readonly #when: RangeAt;
  readonly #range: KeyRange;
  readonly #rests: ListedRests | undefined;
  /** Items or records wanted before the cut. */
  readonly #fetchMax: number;
  readonly #limit: number;
  /** When this many items have been collected, they are cut down to the limit. */
  readonly #itemsMax: number;
  readonly #readsDirectly: boolean;
  readonly #byValue: ValueSort | undefined;
  /** Set for limit 1 sorted by revision or version, as locks ask: only the best item is kept. */
  readonly #orderOfOne: ItemOrder | undefined;
  readonly #found: FoundRevision = { main: 0, sub: 0, created: 0, version: 0 };
  #items: RangeItem[] = [];
  /** Set after the walk, until the items are sorted and their records can be read. */
  #sort: SteppedSort<RangeItem> | ValueSort | undefined;
  /** Keys that have passed the filters. */
  #noted = 0;
  readonly #kvs: RawKeyValue[] = [];
  readonly #room: ReplyRoom;
  readonly #sparesCached: boolean;
  /** What each record takes of the room beside its bytes: tiny ones fill the heap by their number. */
  readonly #objectRoom: number;
  /** The reply's records after `#kvs`: `#bare` with keys_only, otherwise `#unread`. */
  #unread: UnreadRecords | undefined;
  #bare: BareRecords | undefined;
  #count = 0;
  #more = false;
  /** Where the walk goes on; undefined once it is over. */
  #next: string | undefined;
  /** The part of the range after the reply's last record. */
  #rest: KeyRange | undefined;

  constructor(state: StoreState, request: RangeRequest, when: RangeAt, options: RangeReadOptions) {
    this.#state = state;
    this.#request = request;
    this.#when = when;
    this.#range = toKeyOrRange(request.key, request.rangeEnd);
    this.#rests = options.rests;
    this.#room = options.room;
    this.#sparesCached = options.sparesCached ?? false;
    const recordsMax =
      (state.txnListsBytesMax * limits.replyObjectsShare) / limits.recordOverheadBytes;
    this.#objectRoom = Math.ceil(limits.replyReadBytes / recordsMax);
    this.#next = this.#range.start;
    const isSortedByKey = request.sortTarget === SortTarget.KEY;
    const fetchesAll = !isDefaultOrdering(request) || hasRevisionFilters(request);
    this.#limit = request.limit > 0 ? request.limit : Number.POSITIVE_INFINITY;
    const { sortRunRecords: run } = limits;
    this.#itemsMax = this.#limit <= run ? this.#limit + run : Number.POSITIVE_INFINITY;
    this.#readsDirectly = !fetchesAll && isSortedByKey;
    if (request.sortTarget === SortTarget.VALUE) {
      const isDescending = request.sortOrder === SortOrder.DESCEND;
      this.#byValue = new ValueSort({ reader: state.reader, isDescending, itemsMax: this.#limit });
    } else if (!isSortedByKey && this.#limit === 1) this.#orderOfOne = orderOfItems(request);
    if (request.countOnly) this.#fetchMax = 0;
    else if (this.#readsDirectly) this.#fetchMax = this.#limit;
    else this.#fetchMax = fetchesAll ? Number.POSITIVE_INFINITY : this.#limit + 1;
  }

  step(units: number): boolean {
    if (this.#next !== undefined || this.#sort !== undefined) {
      if (!this.#arrange(units)) return false;
      if (this.#items.length > KEYS_AFTER_WALK) return false;
    }
    return this.#materialize(units);
  }

  response(): RawRangeResponse {
    const response = {
      kind: "range",
      revision: this.#when.headerRevision,
      kvs: this.#kvs,
      more: this.#more,
      count: this.#count,
    } as const;
    this.#bare?.pack();
    const unread = this.#unread ?? this.#bare;
    return unread === undefined ? response : { ...response, unread };
  }

  /** Records of the reply so far. */
  get #listed(): number {
    return this.#kvs.length + ((this.#unread ?? this.#bare)?.count ?? 0);
  }

  #list(main: number, sub: number, isScan: boolean): void {
    if (this.#room.bytesLeft <= 0) {
      this.#unread ??= new UnreadRecords(this.#state, this.#when.at);
      this.#unread.add(main, sub);
      return;
    }
    const { reader } = this.#state;
    const before = reader.engineBytes;
    const record = reader.read(main, sub, isScan);
    this.#kvs.push(record);
    this.#room.bytesLeft -= this.#sparesCached ? reader.engineBytes - before : record.length;
    this.#room.bytesLeft -= this.#objectRoom;
  }

  #listBare(record: RawKeyValue): void {
    if (this.#room.bytesLeft <= 0) {
      this.#bare ??= new BareRecords();
      this.#bare.add(record);
      return;
    }
    this.#kvs.push(record);
    this.#room.bytesLeft -= record.length + limits.recordOverheadBytes;
  }

  #walk(units: number): void {
    let left = units;
    if (!this.#hasFetched()) {
      const range = { start: this.#next!, end: this.#range.end };
      this.#next = undefined;
      const isReading = this.#readsDirectly
        ? this.#room.bytesLeft > 0 && !this.#request.keysOnly
        : this.#byValue !== undefined;
      if (isReading) this.#readAhead(range, units);
      this.#state.index.visit(range, this.#when.at, this.#found, (key, leaf, place) => {
        this.#count++;
        left -= this.#note(key, leaf, place) ? limits.rangeFetchUnits : 1;
        if (left > 0 && !this.#hasFetched()) return true;
        this.#next = keyAfter(key());
        return false;
      });
    }
    if (this.#next === undefined || this.#knowsCount() || left <= 0) return;
    // Behind the last key wanted the others are only counted, which is several times faster.
    const rest = { start: this.#next, end: this.#range.end };
    const { count, next } = this.#state.index.count(rest, this.#when.at, left);
    this.#count += count;
    this.#next = next;
  }

  #readAhead(range: KeyRange, units: number): void {
    const keysMax = Math.min(units / limits.rangeFetchUnits, this.#fetchMax - this.#kvs.length);
    readAheadRange(this.#state, range, { at: this.#when.at, keysMax });
  }

  /** Whether the walk can end because the previous page has already counted the keys. */
  #knowsCount(): boolean {
    if (this.#rest !== undefined || !this.#readsDirectly || !this.#hasFetched()) return false;
    this.#rest = { start: this.#next!, end: this.#range.end };
    const count = this.#rests?.find(this.#when.at, this.#range);
    if (count === undefined) return false;
    this.#count = count;
    this.#next = undefined;
    return true;
  }

  #hasFetched(): boolean {
    return (this.#readsDirectly ? this.#listed : this.#noted) >= this.#fetchMax;
  }

  /** @returns whether the key was fetched, not only counted */
  #note(key: () => string, leaf: KeyLeaf, place: number): boolean {
    const { main, sub, created, version } = this.#found;
    const { keysOnly } = this.#request;
    if (this.#readsDirectly) {
      if (keysOnly) this.#listBare(encodeIndexedKey(leaf, place, this.#found));
      else this.#list(main, sub, this.#kvs.length >= limits.rangeScanKeys);
      return true;
    }
    if (!passesFilters(this.#request, this.#found)) return false;
    this.#noted++;
    if (this.#orderOfOne !== undefined && this.#items.length > 0) {
      if (this.#orderOfOne(this.#found, this.#items[0]!) >= 0) return false;
      this.#items.pop();
    }
    const record = this.#byValue && this.#state.reader.read(main, sub, true);
    const bare = record && keysOnly ? withoutValue(record) : undefined;
    const item = { key: keysOnly ? key() : "", main, sub, created, version, bare };
    if (record !== undefined) this.#byValue!.add(item, record);
    else if (this.#items.push(item) === this.#itemsMax) keepFirst(this.#items, this.#request);
    return true;
  }

  /** Walks, then sorts and cuts. @returns whether the items are those of the reply */
  #arrange(units: number): boolean {
    if (this.#next !== undefined) {
      this.#walk(units);
      if (this.#next !== undefined) return false;
      const { countOnly, sortOrder, sortTarget } = this.#request;
      if (countOnly) return true;
      if (this.#readsDirectly) {
        this.#more = this.#count > this.#limit;
        if (this.#more) {
          this.#rests?.note(this.#when.at, this.#rest!, this.#count - this.#limit);
        }
        return true;
      }
      if (sortTarget !== SortTarget.KEY) {
        this.#sort = this.#byValue ?? new SteppedSort(this.#items, orderOfItems(this.#request));
      } else if (sortOrder === SortOrder.DESCEND) {
        // Keys are distinct and the items come in key order.
        this.#items.reverse();
      }
    }
    if (this.#sort !== undefined) {
      if (!this.#sort.step(Math.ceil(units / limits.rangeFetchUnits))) return false;
      this.#items = this.#sort.items;
      this.#sort = undefined;
    }
    this.#more = this.#noted > this.#limit;
    if (this.#more) this.#items.length = this.#limit;
    return true;
  }

  #materialize(units: number): boolean {
    const from = this.#listed;
    if (this.#readsDirectly) return true;
    const to = Math.min(this.#items.length, from + units / limits.rangeFetchUnits);
    if (!this.#request.keysOnly && this.#room.bytesLeft > 0 && this.#state.records.isCold) {
      readAheadRevisions(this.#state, this.#items.slice(from, to));
    }
    for (let i = from; i < to; i++) this.#listItem(this.#items[i]!);
    return to === this.#items.length;
  }

  #listItem(item: RangeItem): void {
    if (this.#request.keysOnly) this.#listBare(item.bare ?? keyOnly(item));
    else this.#list(item.main, item.sub, false);
  }
}

/** Items that may still be turned into records in the turn that ended the walk. */
const KEYS_AFTER_WALK = 100;
